package promises

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// copyOrders makes a module from the example application.
func (p project) copyOrders() {
	p.copyExample("orders")
	p.write("go.mod", "module orders\n\ngo 1.27.0\n")
}

// Each test of this file takes one release at a time, because a hunt also tries its finding in containers.

var applicationHunt = sample{name: "application-hunt", first: level5, write: func(p project) {
	p.copyOrders()
	p.want(fail, p.release, "hunt", "--system", ".:dead-connection", "--backend", "virtual", "--seed", "1", "--count", "1",
		"--faults", "crash store", "--rate", "2", "--converge-within", "5s", "--out", "old")
}}

// Today's rules for an application may be others. A saved run must keep its verdict.
func TestTheRunsOfHuntsOfEarlierReleasesOpenAndKeepTheirVerdict(t *testing.T) {
	t.Parallel()
	applicationHunt.each(t, func(t *testing.T, release string) {
		orders := applicationHunt.open(t, release)
		runs, _ := filepath.Glob(orders.file(oldHunt, "runs", "*", "latest-fail"))
		if len(runs) == 0 {
			t.Fatal("seed 1: the hunt has no failed run")
		}

		for _, run := range runs {
			orders.want(fail, today, "check", run)
			orders.want(pass, today, "report", run)
		}
		orders.wantReportOfHunt(oldHunt)
	})
}

// lostJob is the schedule that a hunt gives for its finding in the variant lost-job.
const lostJob = `seed 1
load clients=4 keys=10 rate=2
at 1s step all fault=kill-receiver sender=store receiver=worker message=empty+reply+to+remove+ID for 100ms
end 2.1s
`

var runWithStep = sample{name: "run-with-step", first: steps, write: func(p project) {
	p.copyOrders()
	p.write("schedule.txt", lostJob)
	p.want(fail, p.release, "run", "--system", ".:lost-job", "--backend", "virtual", "--schedule", "schedule.txt", "--out", "old")
}}

func TestARunOfAnEarlierReleaseWithAFaultAtAStepOpensAndFailsAgain(t *testing.T) {
	t.Parallel()
	violated := regexp.MustCompile(`all orders ship"? +(FAIL|is violated)`)
	runWithStep.each(t, func(t *testing.T, release string) {
		orders := runWithStep.open(t, release)
		orders.want(pass, today, "report", oldRun)

		for _, command := range []string{"check", "replay"} {
			said := orders.want(fail, today, command, oldRun)
			if !violated.MatchString(said) {
				t.Errorf("today's raftlab %s does not name the violated invariant:\n%s", command, said)
			}
		}
	})
}

// A team commits the known.yml and the schedules of a hunt. A new release must not turn its CI red, nor its regression tests green.
func TestTheFindingsOfEarlierReleasesAtAKillStayKnownAndFailAgain(t *testing.T) {
	t.Parallel()
	acceptAndRepeatFindings(t, "dead-connection", "kill store")
}

func TestTheFindingsOfEarlierReleasesAtAStepStayKnownAndFailAgain(t *testing.T) {
	t.Parallel()
	acceptAndRepeatFindings(t, "lost-job", "step-close worker")
}

func acceptAndRepeatFindings(t *testing.T, variant, faults string) {
	system := strings.Fields("--system .:" + variant + " --backend virtual --converge-within 10s")
	hunt := append([]string{"hunt", "--faults", faults, "--until", "list", "--for", "20m", "--parallel", "1", "--seed", "1", "--rate", "2"}, system...)
	findings := sample{name: "findings-" + variant, first: ledger, write: func(p project) {
		p.copyOrders()
		p.want(fail, p.release, append(hunt, "--out", "old")...)
	}}

	findings.each(t, func(t *testing.T, release string) {
		orders := findings.open(t, release)
		orders.wantOnlyKnownFindings(hunt...)
		orders.want(fail, today, append([]string{"run", "--schedule", oldFindings}, system...)...)
	})
}
