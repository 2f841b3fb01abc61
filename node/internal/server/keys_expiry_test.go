package server

import (
	"strconv"
	"strings"
	"testing"
)

func TestARenewalKeepsTheVersionAndReachesOnlyWatchesThatAsk(t *testing.T) {
	members, _ := startThree(t, nil)
	version := do(t, members[0], "PUT", "/v1/kv/svc/a?ttl=1h", "1").want(t, 200).h.Get("Etag")
	plain, _ := openWatch(t, members[2], "prefix=svc/")
	asks, _ := openWatch(t, members[2], "prefix=svc/&renewals")
	for _, kind := range []string{"reset", "state", "synced"} {
		plain(kind)
		asks(kind)
	}
	if got := do(t, members[1], "POST", "/v1/renew/svc/a", "", "If-Match", version).want(t, 200).h.Get("Etag"); got != version {
		t.Errorf("the renewal has the ETag %s, want %s", got, version)
	}
	do(t, members[1], "POST", "/v1/renew/svc/a", "", "If-Match", `"1"`).wantError(t, 412, "condition_failed")
	do(t, members[1], "POST", "/v1/renew/svc/none", "").wantError(t, 412, "condition_failed")
	do(t, members[1], "POST", "/v1/renew/svc/a", "2").wantError(t, 400, "bad_body")
	do(t, members[1], "PUT", "/v1/kv/svc/a?ttl=1h", "1").want(t, 200)
	if first, second := plain("change").Changes[0], asks("change").Changes[0]; first.Renewed || !second.Renewed {
		t.Errorf("the watches got %+v and %+v, want the PUT and the renewal", first, second)
	}
}

func TestEveryReplyAboutAKeyTellsTheTimeThatIsLeft(t *testing.T) {
	members, _ := startThree(t, nil)
	follower := members[1]
	check := func(what string, ms int64) {
		t.Helper()
		if ms <= 1_800_000 || ms > 3_600_000 {
			t.Errorf("%s tells %d ms, want a little less than the hour of the first write", what, ms)
		}
	}
	for _, request := range []string{"PUT /k?ttl=1h", "PUT /k?ttl=1m&keep_ttl", "PUT /k?keep_ttl", "GET /k", "POST /v1/renew/k"} {
		method, path, _ := strings.Cut(request, " ")
		r := do(t, follower, method, path, map[string]string{"PUT": "1"}[method]).want(t, 200)
		ms, _ := strconv.ParseInt(r.h.Get("Raft-Expires-In-Ms"), 10, 64)
		check(request, ms)
	}
	steps := []string{`{"add":"k","ttl":"1m","keep_ttl":true}`, `{"get":"k"}`, `{"get":"k"},{"delete":"other"}`, `{"renew":"k"}`}
	for _, step := range steps {
		var reply txnReply
		decode(t, txn(t, follower, `{"then":[`+step+`]}`).want(t, 200), &reply)
		check(step, reply.Results[0].ExpiresIn)
	}
	var list listReply
	decode(t, do(t, follower, "GET", "/v1/kv", "").want(t, 200), &list)
	check("a list", list.Keys[0].ExpiresIn)
}

func TestKeysExpireUnderANodeThatLeadsForTheSecondTime(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		members, _ := startThree(t, nil)
		for _, leader := range []*member{members[0], members[1], members[0]} {
			eventually(t, "the chosen node leads", func() bool {
				return do(t, leader, "POST", "/__pyraft/leader?to="+leader.address, "").code == 200
			})
			do(t, leader, "PUT", "/k?ttl=300ms", "v").want(t, 200)
			eventually(t, "the key expires", func() bool { return do(t, leader, "GET", "/k", "").code == 404 })
		}
	})
}

// The other nodes may have a leader, which lets the key expire.
func TestANodeWithoutALeaderConfirmsNoRenewal(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		members, network := startThree(t, nil)
		isolated := members[1]
		do(t, isolated, "PUT", "/k?ttl=1h", "v").want(t, 200)
		network.Cut(isolated.id, true)
		eventually(t, "the node misses its leader", func() bool { return isolated.node.Status().Leader == 0 })

		do(t, isolated, "POST", "/v1/renew/k", "").wantError(t, 503, noLeader)
	})
}
