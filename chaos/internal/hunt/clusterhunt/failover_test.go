package clusterhunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/harness/monitoring"
)

// outageAndFailover gives the first run with faults an outage that the judge cannot rule on, and the run with a number a failover. The
// run without faults has the number 1. It collects what the hunt says.
func outageAndFailover(failsOverIn int, said *strings.Builder) change {
	const outage = "no write for 12s although a majority was connected"

	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Parallel = 1
		h.Runs = 6
		h.Say = func(line string) { said.WriteString(line) }

		number := 0
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, within)
			number++
			r.Observed.Elections = []monitoring.Election{{Node: "n1"}, {Node: "n1"}}
			if number == failsOverIn {
				r.Observed.Elections[1].Node = "n2"
			}

			if number == 2 {
				r.Verdict = verdict.Unknown
				r.Reason = outage + declare.OutageAdvice + declare.FixedLeaderAdvice
				r.Checks = []verdict.Check{{Name: "availability", Verdict: verdict.Unknown, Reason: outage + declare.OutageAdvice}}
				r.Undeclared = []declare.Missing{{Why: outage, Field: declare.NoFailover, Value: `"true"`}}
			}
			return r, err
		}
	}
}

func TestAHuntAdvisesNoFailoverOnlyIfNoRunHasFailedOver(t *testing.T) {
	for name, failsOverIn := range map[string]int{"never": 0, "before the outage": 1, "after the outage": 5} {
		var said strings.Builder
		s, dir, _ := hunted(t, healthy, outageAndFailover(failsOverIn, &said))
		s.Print(&said, dir)

		all := said.String() + read(t, dir, summary.PageFile) + read(t, dir, summary.IndexFile) + read(t, dir, "junit.xml")
		if advises := strings.Contains(all, declare.NoFailover); advises != (failsOverIn == 0) || s.Verdict != verdict.Unknown {
			t.Errorf("with a failover %s, the verdict is %s, and the advice is given: %t\n%s", name, s.Verdict, advises, s.Page())
		}
	}
}

func TestTheFailoverOfOneShardKeepsTheSumFromAdvisingNoFailover(t *testing.T) {
	var parts [][]byte
	for _, failsOverIn := range []int{0, 5} {
		s, _, _ := hunted(t, healthy, outageAndFailover(failsOverIn, &strings.Builder{}))
		packed, err := s.Pack(10_000)
		if err != nil {
			t.Fatal(err)
		}
		parts = append(parts, packed)
	}

	sum, err := summary.Join(summary.Summary{}, parts, t.TempDir(), func(file string) string { return file })
	if err != nil || strings.Contains(sum.Page(), declare.NoFailover) {
		t.Errorf("%v: %s", err, sum.Page())
	}
}

func TestThePrintedKnownFindingAcceptsAnOutageOfASystemThatFailsOver(t *testing.T) {
	accepting := known.Finding{Check: "an outage has no verdict", Entries: []string{known.All}, Complete: true, Strict: true}
	open, _, _ := hunted(t, healthy, outageAndFailover(5, &strings.Builder{}))
	accepted, _, _ := hunted(t, healthy, outageAndFailover(5, &strings.Builder{}), knowing(accepting))

	if !strings.Contains(open.Page(), known.Line(accepting)) || accepted.Verdict != verdict.Pass {
		t.Errorf("%s\n%s", open.Page(), accepted.Page())
	}
}

func TestAHuntNamesTheFaultsOfRunsThatNeverRecovered(t *testing.T) {
	for _, isExcused := range []bool{false, true} { // an excused run has a finding, but no verdict
		s, dir, _ := hunted(t, failsUnder(fault.Partition, "final reads"), func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			h.Runs = 1
			h.Overloaded = func() bool { return isExcused }
			subject.Only = []string{"partition"}
		})

		var said strings.Builder
		s.Print(&said, dir)
		_, faults, _ := strings.Cut(said.String(), "\nfaults  ")
		if len(s.Findings) != 1 || !strings.HasPrefix(faults, "partition ") || s.Proven > 0 {
			t.Errorf("want the partitions beside the finding, although none counts for a PASS:\n%s", said.String())
		}
	}
}
