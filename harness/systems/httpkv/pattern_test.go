package httpkv

import (
	"strings"
	"testing"

	"raftlab/internal/sets"
)

func parseReply(line string) reply {
	word, body, _ := strings.Cut(line, " ")
	status, _ := parseCode(word)
	return reply{status, []byte(body)}
}

// patternCase has the replies that a trial sees, and those that come only under faults.
type patternCase struct {
	means       meaning
	same, other []string
	hasOptional bool // the schema has a field that an unset reply leaves out

	want              string
	later, laterOther string
}

var patternCases = map[string]patternCase{
	"a header with IDs": {
		means: confirmed, same: []string{`OK {"header":{"cluster_id":"148","member_id":"7","revision":"5","raft_term":"2"},"prev_kv":null}`},
		want: "OK", later: `OK {"header":{"cluster_id":"9","member_id":"8","revision":"6","raft_term":"3"},"prev_kv":null}`, laterOther: "UNAVAILABLE x",
	},
	"an empty list": {
		means: missing, same: []string{`OK {"header":{"member_id":"7"},"kvs":[],"more":false,"count":"0"}`},
		want: `OK "kvs":[],"more":false,"count":"0"`, laterOther: `OK {"header":{"member_id":"7"},"kvs":[{"value":"eA=="}],"more":false,"count":"1"}`,
	},
	"a place for an error": {
		means: missing, same: []string{`OK {"found":false,"term":"3","error":""}`},
		want: `OK "found":false,"term":"*","error":""`, laterOther: `OK {"found":false,"term":"3","error":"timeout"}`,
	},
	"an optional error": {
		means: missing, same: []string{`OK {"found":false}`}, hasOptional: true,
		want: `OK {"found":false}`, laterOther: `OK {"found":false,"error":"timeout"}`,
	},
	"an enum that is OK by default": {
		means: confirmed, same: []string{`OK {"err":"OK","leader_hint":""}`},
		want: `OK "err":"OK","leader_hint":""`, laterOther: `OK {"err":"OK","leader_hint":"n2"}`,
	},
	"a code whose name is one word": {
		means: confirmed, same: []string{`OK {"retcode":0,"index":"5"}`, `OK {"retcode":0,"index":"6"}`},
		want: `OK "retcode":0`, laterOther: `OK {"retcode":2,"index":"7"}`,
	},
	"a stated success": {
		means: confirmed, same: []string{`200 {"bucket":3,"success":true,"hint":""}`, `200 {"bucket":1,"success":true,"hint":""}`},
		want: `200 "success":true`, later: `200 {"bucket":4,"success":true}`, laterOther: `200 {"bucket":3,"success":false,"hint":""}`,
	},
	"a constant number with an unknown name": {
		means: confirmed, same: []string{`OK {"written":1,"term":2}`, `OK {"written":1,"term":2}`},
		want: `OK "written":1`, later: `OK {"written":1,"term":3}`, laterOther: `OK {"written":0,"term":2}`,
	},
	"a constant number beside a stated success": {
		means: confirmed, same: []string{`200 {"ok":true,"queued":0}`, `200 {"ok":true,"queued":0}`},
		want: `200 "ok":true,"queued":0`, laterOther: `200 {"ok":true,"queued":1}`,
	},
	"a second flag": {
		means: confirmed, same: []string{`200 {"ok":true,"pending":false}`},
		want: `200 "ok":true,"pending":false`, laterOther: `200 {"ok":true,"pending":true}`,
	},
	"a success that reads have too": {
		means: missing, same: []string{`200 {"ok":true}`}, want: `200 {"ok":true}`, laterOther: `200 {"ok":true,"value":"x"}`,
	},
	"an ID with an unknown name": {
		means: confirmed, same: []string{`200 {"stored":true,"via":4711}`, `200 {"stored":true,"via":5822}`}, want: `200 {"stored":true,"via":*}`,
	},
	"the node 0": {
		means: confirmed, same: []string{`200 {"stored":true,"leaderId":0}`},
		want: `200 {"stored":true,"leaderId":*}`, later: `200 {"stored":true,"leaderId":2}`,
	},
	"a code beside an ID": {
		means: missing, same: []string{`200 {"error_code":100,"node":1}`},
		want: `200 {"error_code":100,"node":*}`, laterOther: `200 {"error_code":300,"node":1}`,
	},
	"a term in plain text": {
		means: confirmed, same: []string{"200 OK term=2 leader is 1"}, want: "200 =OK term=* leader is *", laterOther: "200 NOT OK term=2 leader is 1",
	},
	"a follower that leaves the index out": {
		means: confirmed, same: []string{`OK {"index":"5"}`}, other: []string{`OK {"index":"0"}`}, want: `OK !"index":"0"`,
	},
	"a follower that misses a key, and must be found out": {
		means: missing, same: []string{`OK {"node_id":0,"value":""}`}, other: []string{`OK {"node_id":1,"value":""}`}, want: `OK "value":""`,
	},
}

func TestAPatternHasNoDataAndRulesOutTheRefusalsThatNoTrialSees(t *testing.T) {
	for name, c := range patternCases {
		e := examples{same: sets.Map(c.same, parseReply), other: sets.Map(c.other, parseReply), zeroEnums: []string{`"err":"OK"`}}
		e.hasAllFields = e.same[0].status.isGRPC() && !c.hasOptional

		got := e.shortestPattern(c.means)
		it, err := parseItem(c.means, got)
		if got != c.want || err != nil {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
		if c.later != "" && !it.matches(parseReply(c.later)) || it.matches(parseReply(c.laterOther)) {
			t.Errorf("%s: %s must match %q, but not %q", name, got, c.later, c.laterOther)
		}
	}
}

func TestAPatternWithoutAConstantRulesOutAFailedIndex(t *testing.T) {
	e := examples{same: sets.Map([]string{`200 {"index":5}`, `200 {"index":6}`}, parseReply)}

	if got := e.withoutFailedIndex(e.shortestPattern(confirmed)); got != `200 {"index":*} !"index":0 !"index":-1` {
		t.Errorf("got %s", got)
	}
}
