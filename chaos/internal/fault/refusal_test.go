package fault

import "testing"

func TestOnlyALogLineAboutVersionsCountsAsARefusedDowngrade(t *testing.T) {
	for line, want := range map[string]bool{
		`raftd: snapshots in /data: kv: snapshot of version 2, this member knows only 1; start it with a newer raftd`: true,
		`raftd: entry 7 of the log needs raftd of format level 3 or newer, and this build has level 2`:                true,
		`{"level":"WARN","msg":"peer runs an older release, so this node sends it no messages"}`:                      true,
		`raftd: port in use: cannot listen on 127.0.0.1:8000; stop the other process or choose another --port`:        false,
		`raftd: data directory /data: permission denied`:                                                              false,
		`{"level":"INFO","msg":"n1:8000@3 follower: the leader has a newer term"}`:                                    false,
		`{"level":"INFO","msg":"listening","address":"127.0.0.1:8000"}`:                                               false,
	} {
		if got := refusesAge.MatchString(line); got != want {
			t.Errorf("for the line %s, refusesAge.MatchString returned %v, want %v", line, got, want)
		}
	}
}
