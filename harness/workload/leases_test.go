package workload

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// timedStore simulates a store with leases and locks. `bug` names a planted bug. As in etcd, an election starts all leases anew.
type timedStore struct {
	r        *rand.Rand
	bug      string
	ends     map[string]time.Duration
	holders  map[string]string
	token    int
	election time.Duration
}

func timedHistory(t *testing.T, w Workload, bug string, seed uint64) []linearizability.Operation {
	s := &timedStore{r: rand.New(rand.NewPCG(seed, 2)), bug: bug, ends: map[string]time.Duration{}, holders: map[string]string{}}
	return object{workload: w, clients: 3, execute: s.execute}.run(t, 4000, 3, seed)
}

func (s *timedStore) execute(op linearizability.Operation, now time.Duration) *string {
	if now > s.election {
		s.election = now + time.Duration(s.r.IntN(12))*time.Second
		for key, end := range s.ends {
			if end > now {
				s.ends[key] = max(end, now+3*time.Second)
			}
		}
	}
	hold, _ := decode[calls.Hold](op.Value)
	alive := s.ends[op.Key] > now
	holds := alive && (s.holders[op.Key] == op.Value || s.holders[op.Key] == encode(hold.Token))
	switch op.Kind {
	case Grant:
		if s.ends[op.Key] = now + leaseTTL*time.Millisecond; s.bug == "a key is forgotten" && s.r.IntN(10) == 0 {
			s.ends[op.Key] = time.Hour
		}
		return nil
	case Refresh:
		if alive = alive || s.bug == "a refresh creates the key"; alive && s.bug != "a refresh has no effect" {
			s.ends[op.Key] = max(s.ends[op.Key], now+leaseTTL*time.Millisecond)
		}
	case Acquire, Await:
		if alive {
			return nil
		}
		s.token++
		s.ends[op.Key], s.holders[op.Key] = now+max(leaseOf(&op), time.Duration(hold.Lease)*time.Millisecond), strconv.Itoa(s.token)
		return linearizability.Value(s.holders[op.Key])
	case Release:
		if holds || s.bug == "a release ignores the token" {
			s.ends[op.Key] = 0
		}
		return nil
	case Renew:
		if alive = holds || s.bug == "a renewal ignores the token"; holds && s.bug != "a renewal has no effect" {
			s.ends[op.Key] = now + time.Duration(hold.Lease)*time.Millisecond
		}
	case FencedWrite:
		alive = holds || s.bug == "the resource ignores the token"
	}
	return linearizability.Value(strconv.FormatBool(alive))
}

func TestHonestLeasesAndLocksPass(t *testing.T) {
	for _, w := range []Workload{Leases, Locks} {
		for seed := range uint64(4) {
			if r := judged(t, w, timedHistory(t, w, "", seed)); r.Verdict != linearizability.Pass {
				t.Errorf("%s, seed %d: %s: %s", w.Name, seed, r.Verdict, r.Reason)
			}
		}
	}
}

func TestTheWorkloadsLeaseAndLockFindPlantedBugs(t *testing.T) {
	for _, c := range []struct {
		workload Workload
		bug      string
		want     linearizability.Pattern
	}{
		{Leases, "a refresh has no effect", "early-expiry"},
		{Leases, "a refresh creates the key", "revived-lease"},
		{Leases, "a key is forgotten", "late-expiry"},
		{Locks, "a release ignores the token", "two-holders"},
		{Locks, "a renewal ignores the token", "two-holders"},
		{Locks, "a renewal has no effect", "early-expiry"},
		{Locks, "the resource ignores the token", "unfenced-write"},
	} {
		if r := judged(t, c.workload, timedHistory(t, c.workload, c.bug, 1)); r.Violations[c.want] == 0 {
			t.Errorf("seed 1: %s: the violations are %v, want %s", c.bug, r.Violations, c.want)
		}
	}
}

// outlivedLease returns a history in which the key "old" stays while later leases end, one every 5 s. A fault begins after each `period`.
func outlivedLease(later int, period time.Duration, expires bool) (history []linearizability.Operation) {
	add := func(at time.Duration, kind linearizability.Kind, key, value string, got *string) {
		history = append(history, linearizability.Operation{ID: int64(len(history) + 1), Kind: kind, Key: key, Value: value,
			Phase: "fault 99+" + strconv.Itoa(int(at/period)), Call: at, Return: at + time.Millisecond,
			Result: linearizability.Result{Outcome: linearizability.OK, Got: got}})
	}
	add(0, Grant, "old", "2000", nil)
	at := time.Second
	for i := range later {
		add(at, Grant, strconv.Itoa(i), "2000", nil)
		add(at+3*time.Second, Exists, strconv.Itoa(i), "", linearizability.Value("false"))
		at += 5 * time.Second
	}
	add(at, Exists, "old", "", linearizability.Value("true"))
	if expires {
		add(at+5*time.Second, Exists, "old", "", linearizability.Value("false"))
	}
	return history
}

func TestEachFaultMayProlongALeaseByOneLaterLease(t *testing.T) {
	for _, c := range []struct {
		later  int
		period time.Duration
		late   bool
	}{{3, time.Minute, true}, {3, 5 * time.Second, false}, {20, 5 * time.Second, false}, {4, 10 * time.Second, true}, {3, 10 * time.Second, false}} {
		for _, expires := range []bool{true, false} { // a history may end before the key goes
			r := judged(t, Leases, outlivedLease(c.later, c.period, expires))
			late := r.Violations["late-expiry"] > 0
			if late != c.late || !late && r.Verdict != linearizability.Pass {
				t.Errorf("%+v, expires %v: %s: %s", c, expires, r.Verdict, r.Reason)
			}
		}
	}
}

func TestALateReleaseFindsALockThatIgnoresTheTokenWithoutOptionalFunctions(t *testing.T) {
	careless := func(op linearizability.Operation, before, after string, got *string) (string, *string) {
		if l, _ := decode[lease](before); op.Kind == Release && op.Outcome != linearizability.Unknown {
			return encode(lease{Token: l.Token}), got
		}
		return after, got
	}
	scripted(t, Locks, "two clients hold the lock", object{workload: Locks, change: careless}.run(t, 1000, 3, 1))
}

func TestEachRuleOfLeasesAndLocksHasASentence(t *testing.T) {
	const grant, refresh, renew = "grant 2000", `refresh {"ttl":2000}`, `renew {"token":1,"lease":2500}`
	const missed = `await {"lease":1000,"wait":300}`
	freed, refusals := []string{"acquire 1000 = 1", "release 1"}, slices.Repeat([]string{"acquire 1000"}, 25)
	stays := slices.Repeat([]string{"exists = true"}, 7)
	for _, c := range []struct {
		workload Workload
		step     time.Duration
		want     string
		lines    []string
	}{
		{Leases, time.Second, "exists (#2 at n1) found x gone 995ms before the end of the 2s that grant 2000 ms (#1 at n1) had promised", []string{grant, "exists = false"}},
		{Leases, time.Second, "that refresh (#2 at n1) had promised", []string{grant, refresh + " = true", refresh + " = false"}},
		{Leases, time.Second, "", []string{grant, "?" + refresh, "exists = false"}},
		{Leases, 3 * time.Second, "the end of the 5s", []string{grant + ` = {"ttl":5000}`, "exists = false"}},
		{Leases, 3 * time.Second, "a lease came back", []string{grant, "exists = false", "exists = true"}},
		{Leases, 3 * time.Second, "", []string{grant, refresh + " = false", "exists = true", "exists = false"}},
		{Leases, time.Second, "all operations had succeeded for 12s", slices.Concat([]string{grant}, stays, stays)},
		{Leases, time.Second, "", slices.Concat([]string{grant}, stays, []string{"!exists"}, stays, []string{"exists = false"})},
		{Leases, 7 * time.Second, "", []string{grant, "exists = true", "exists = true", "exists = false"}}, // idle clients notice no fault
		{Locks, time.Second, "renew 1 (#2 at n1) confirmed that lease", []string{"acquire 1500 = 1", renew + " = true", "acquire 1000 = 2"}},
		{Locks, time.Second, "", []string{"acquire 1500 = 1", "?" + renew, "acquire 1000 = 2"}},
		{Locks, time.Second, "a holder lost its lock early", []string{"acquire 1500 = 1", "fenced-write 1 = false"}},
		{Locks, time.Second, "", []string{"acquire 5000 = 1", "?release 1", "fenced-write 1 = false"}},
		{Locks, time.Second, "two clients hold the lock", []string{`await {"lease":1000} = 1`, `+await {"lease":1000} = 2`}},
		{Locks, time.Second, "", []string{`await {"lease":2} = 1`, `+acquire 1000 = 2`}},
		{Locks, 600 * time.Millisecond, "no client gets a free lock", slices.Concat(freed, refusals[:3])},
		{Locks, 600 * time.Millisecond, "", slices.Concat(freed, refusals[:2])},
		{Locks, 600 * time.Millisecond, "", slices.Concat(freed, refusals[:2], []string{"!acquire 1000"}, refusals[:2])},
		{Locks, 600 * time.Millisecond, "", slices.Concat([]string{"?acquire 1000"}, freed, refusals)},
		{Locks, 600 * time.Millisecond, "", slices.Concat([]string{"acquire 1000 = 1", "?release 1"}, refusals[:10])},
		{Locks, 600 * time.Millisecond, "had ended more than 10s earlier", slices.Concat(freed[:1], refusals)},
		{Locks, 600 * time.Millisecond, "", slices.Concat(freed[:1], refusals[:10], []string{"!acquire 1000"}, refusals[:15])},
		{Locks, 10 * time.Millisecond, "had missed 2 turns", slices.Concat(freed, []string{missed, missed, missed})},
		{Locks, 10 * time.Millisecond, "", slices.Concat(freed, []string{missed, missed, "!acquire 1000", missed})},
		{Locks, time.Second, "the resource accepted an old token", []string{"acquire 9 = 1", "acquire 9 = 2", "fenced-write 2 = true", "fenced-write 1 = true"}},
	} {
		scripted(t, c.workload, c.want, spread(script(c.lines...), c.step))
	}
}

func TestARenewalFailsTheCheckOnlyIfItsTokenHadCertainlyLostTheLock(t *testing.T) {
	const first, second = "acquire 9 = 1", "acquire 9 = 2"
	const renew, renewSecond = `renew {"token":1,"lease":1}`, `renew {"token":2,"lease":1} = true`
	const renewed, freed, replaced = renew + " = true", "had freed the lock", "had shown a holder with a higher token"

	for _, c := range []struct {
		name, want string
		lines      []string
	}{
		{"after its release, beside a holder", freed, []string{first, "release 1", "acquire 5000 = 2", renewed}},
		{"after its release", freed, []string{first, "release 1", renewed}},
		{"after an unknown release and a grant", replaced, []string{first, "?release 1", second, renewed}},
		{"after the next holder has come and gone", "two clients hold the lock", []string{first, second, "release 2", renewed}},
		{"after the renewal of an unknown grant", replaced, []string{"?acquire 9", "?acquire 9", renewSecond, renewed}},
		{"after a refused renewal", "was refused", []string{"?acquire 9", renewed, renew + " = false", renewed}},
		{"of an unknown grant after its release", freed, []string{"?acquire 9", renewed, "release 1", renewed}},
		{"of an unknown grant during another lease", "two clients hold the lock", []string{"acquire 5000 = 1", renewSecond}},
		{"of an unknown grant after the next grant", replaced, []string{"?acquire 9", second, renewed}},

		{"during its release", "", []string{first, "release 1", "+" + renewed}},
		{"during its release and the next grant", "", []string{first, "release 1", "+" + second, "+" + renewed}},
		{"after an unknown release", "", []string{first, "?release 1", renewed}},
		{"after a failed release", "", []string{first, "!release 1", renewed}},
		{"after the late release of another token", "", []string{first, second, "release 1", renewSecond}},
		{"after its lease, without another holder", "", []string{first, "?acquire 9", renewed}},
		{"of an unknown grant after another lease", "", []string{first, "?acquire 9", renewSecond}},
		{"with an unknown outcome", "", []string{first, "release 1", second, "?" + renew}},
		{"that is refused", "", []string{first, "release 1", second, renew + " = false"}},
	} {
		t.Run(c.name, func(t *testing.T) { scripted(t, Locks, c.want, spread(script(c.lines...), time.Second)) })
	}
}

func TestLocksAndLeasesAllowTheSameDriftOfClocks(t *testing.T) {
	const us = time.Microsecond
	for _, c := range []struct {
		lease      string
		fine, soon time.Duration // from the call that starts the lease to the answer that shows its end
	}{{"1000", 990_100 * us, 989_900 * us}, {"20", 19_100 * us, 18_900 * us}} {
		for _, end := range []struct {
			workload Workload
			want     string
			lines    []string
		}{
			{Leases, "a lease ended early", []string{"grant " + c.lease, "exists = false"}},
			{Locks, "two clients hold the lock", []string{"acquire " + c.lease + " = 1", "acquire 1000 = 2"}},
			{Locks, "two clients hold the lock", []string{"acquire " + c.lease + " = 1", `+await {"lease":1000} = 2`}},
			{Locks, "two clients hold the lock", []string{"acquire 9 = 1", `renew {"token":1,"lease":` + c.lease + "} = true", "acquire 1000 = 2"}},
			{Locks, "a holder lost its lock early", []string{"acquire " + c.lease + " = 1", "fenced-write 1 = false"}},
		} {
			for after, want := range map[time.Duration]string{c.fine: "", c.soon: end.want} {
				ops := script(end.lines...)
				ops[len(ops)-1].Return = ops[len(ops)-2].Call + after
				scripted(t, end.workload, want, ops)
			}
		}
	}
}

func TestChangedTimersExcuseAnEarlyEndButNoRevival(t *testing.T) {
	for last, want := range map[string]linearizability.Verdict{"exists = false": linearizability.Pass, "exists = true": linearizability.Fail} {
		h := linearizability.History{Header: linearizability.Header{Meta: map[string]string{"timers": "changed"}}, Operations: script("grant 2000", "exists = false", last)}
		if r, err := judge.History(t.Context(), h, judge.Options{}); err != nil || r.Verdict != want {
			t.Errorf("%s: the verdict is %s (%s) with the error %v, want %s", last, r.Verdict, r.Reason, err, want)
		}
	}
}
