package launch

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/mutants"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
)

// parsed returns the flags of a command line, whose first word is the scenario.
func parsed(t *testing.T, line string) *Flags {
	t.Helper()
	f, words := NewFlags(), strings.Fields(line)
	if err := f.Set.Parse(words[1:]); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	f.Scenario = words[0]
	return f
}

func planned(t *testing.T, line string) *Plan {
	t.Helper()
	p, err := parsed(t, line).Plan()
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return p
}

// printed returns the output of a dry run.
func printed(p *Plan) string {
	var said strings.Builder
	p.Print(&said)
	return said.String()
}

// TestMain replaces kubectl by a program that fails, so that no test reaches a cluster.
func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "raftlab-test-")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "kubectl"), []byte("#!/bin/sh\nexit 1\n"), 0o700)
	}
	if err = cmp.Or(err, os.Setenv("PATH", dir+":"+os.Getenv("PATH"))); err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	m.Run()
}

func TestTheCommandThatRepeatsARunHasTheSameSettings(t *testing.T) {
	for _, flags := range []string{
		"--backend kubernetes --delete-volumes", "--backend kubernetes --selector app=raftd --client /usr/bin/true", "--selector app=db --client /usr/bin/true --port 5432",
		"--selector app=db --system raftd", "--selector app=db --system etcd --namespace shop", "--in-cluster raftlab/lab:dev",
		"--backend process --nodes 3 --at-leader 2 --leader-within 1m", "--image mine:1 --system etcd --keys 3",
	} {
		first := planned(t, "any-node --seed 1 "+flags)
		if again := planned(t, strings.Join(first.Invocation().words()[1:], " ")); again.Settings != first.Settings {
			t.Errorf("%s: the command that repeats the run has the settings\n%+v, want\n%+v", flags, again.Settings, first.Settings)
		}
	}
}

func TestTheSettingsInRunJSONGiveTheSamePlan(t *testing.T) {
	first := planned(t, "pause-leader --seed 1 --backend process --leader-within 1m --at-leader 0")
	r := Request{Scenario: first.Scenario, Seed: first.Seed, Out: first.Out, ExactAtLeader: true}
	if err := r.Read(first.Invocation().about(nil).Options); err != nil {
		t.Fatal(err)
	}
	again, err := Resolve(r)
	if err != nil {
		t.Fatal(err)
	}
	if printed(again) != printed(first) {
		t.Errorf("the stored settings give\n%swant\n%s", printed(again), printed(first))
	}
}

func TestTheRulesNameOnlyFlagsThatExist(t *testing.T) {
	rules := slices.Clone(commonRules)
	for _, b := range backends {
		rules = append(rules, b.accepts()...)
	}
	flags := NewFlags().Set
	for _, rule := range rules {
		for _, name := range []string{rule.flag, rule.other, rule.needs} {
			if name != "" && flags.Lookup(name) == nil {
				t.Errorf("the rule of --%s names the flag --%s, which does not exist", rule.flag, name)
			}
		}
	}
}

// The header of a mutant patch can contain a line `scenario`, with arguments for `raftlab run`. These arguments must be valid.
func TestEveryMutantNamesAValidScenario(t *testing.T) {
	all, err := mutants.All()
	if err != nil {
		t.Fatal(err)
	}
	all = slices.DeleteFunc(all, func(m mutants.Mutant) bool { return m.Scenario == "" })
	if len(all) < 50 {
		t.Errorf("only %d mutants name a scenario, want at least 50", len(all))
	}
	checked := map[string]bool{}
	for _, m := range all {
		if m.NeedsLab() { // --mutant compiles another raftlab
			planned(t, strings.Replace(m.Scenario, "--schedule chaos/mutants/", "default --schedule ../../mutants/", 1)+" --backend docker")
			continue
		}
		if !checked[m.Scenario] {
			planned(t, m.Scenario+" --backend docker --mutant "+m.ID)
		}
		checked[m.Scenario] = true
	}
}

func TestFlagsOverrideTheLoadOfAScenario(t *testing.T) {
	for line, want := range map[string]string{
		"default":                           "load clients=10 keys=10 rate=100\n",
		"pause-leader":                      "load clients=24 keys=8 rate=240 at-leader=14\n",
		"pause-leader --clients 5 --keys 3": "load clients=5 keys=3 rate=240 at-leader=2\n",
		"pause-leader --at-leader 0":        "load clients=24 keys=8 rate=240\n",
		"partition-leader --selector app=db --client /usr/bin/true": "load clients=10 keys=10 rate=100 at-leader=6\n",
		"default --at-leader 4": "load clients=10 keys=10 rate=100 at-leader=4\n",
	} {
		if got := printed(planned(t, line)); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in\n%s", line, want, got)
		}
	}
	if _, err := parsed(t, "default --at-leader 11").Plan(); !errors.Is(err, control.ErrOption) || err.Error() != "--at-leader 11 must be from 0 to 10" {
		t.Errorf("--at-leader 11 with 10 clients: got %v, want a mistake of the user", err)
	}
}

func TestRaftdIsAnotherNameOfTheDefaultSystem(t *testing.T) {
	for _, flags := range []string{"--backend process --mutant local-read", "--backend kubernetes"} {
		if got, want := planned(t, "default --system raftd "+flags), planned(t, "default "+flags); got.Settings != want.Settings {
			t.Errorf("%s: --system raftd gives\n%+v, want\n%+v", flags, got.Settings, want.Settings)
		}
	}
}

func TestTheFunctionStatusAloneAddsToTheFunctionsOfTheWorkload(t *testing.T) {
	queue, err := workload.Find("queue")
	if err != nil {
		t.Fatal(err)
	}
	c := clients{workload: queue, program: program.Options{Command: []string{"/usr/bin/true"}}}
	c.Client, c.Functions = "/usr/bin/true", "status"
	system, err := c.around(program.Server{})
	if err != nil {
		t.Fatal(err)
	}
	if got := harness.Kinds(system); !slices.Equal(got, queue.Functions) {
		t.Errorf("with --functions status, clients execute %v; want the functions of the workload, %v", got, queue.Functions)
	}
}
