package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var doubled = row{name: "pq-939", broken: "postgres:pq", mended: "postgres:pq-mended", check: "^paid once$", step: "INSERT"}

const (
	passed   = `{"verdict": "PASS"}`
	atInsert = `{"findings": [{"checks": ["paid once"], "cpu_ns": 2000000000, "step": {"condition": "the reply to INSERT is lost"}}]}`
	noStep   = `{"findings": [{"checks": ["paid once"], "cpu_ns": 30000000000}]}`
)

func huntOf(labName string, seed int) hunt {
	return hunt{lab: lab{Name: labName}, system: doubled.broken, seed: seed, limit: time.Minute, bug: &doubled}
}

func parse(t *testing.T, huntJSON string) (s summary) {
	t.Helper()
	err := json.Unmarshal([]byte(huntJSON), &s)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTheCheckNeedsTheBugItsStepAndACleanMendedVersion(t *testing.T) {
	for _, c := range []struct{ broken, mended, want string }{
		{atInsert, passed, "<nil>"},
		{passed, passed, "not found"},
		{strings.Replace(atInsert, "paid once", "db works again", 1), passed, "not found"},
		{strings.Replace(atInsert, `"checks"`, `"faultless": true, "checks"`, 1), passed, "not found"},
		{noStep, passed, "the step must match"},
		{strings.Replace(atInsert, "INSERT", "BEGIN", 1), passed, "the step must match"},
		{atInsert, `{"verdict": "PASS", "findings": [{"checks": ["paid once"]}]}`, "not clean"},
		{atInsert, `{"verdict": "PASS", "application": {"suspicions": [{"text": "stored twice"}]}}`, "not clean"},
		{atInsert, `{"verdict": "UNKNOWN"}`, "not clean"},
	} {
		inMended := hunt{lab: lab{Name: newLab}, system: doubled.mended, seed: 1}
		all := results{huntOf(newLab, 1).resultOf(parse(t, c.broken), ""), inMended.resultOf(parse(t, c.mended), "")}

		got := fmt.Sprint(all.judge([]row{doubled}, 1, true))
		if !strings.Contains(got, c.want) {
			t.Errorf("%s and %s: got %s, want %s", c.broken, c.mended, got, c.want)
		}
	}
}

func TestOnlyTheNewLabIsGivenTimeToNameItsStep(t *testing.T) {
	sighted := parse(t, noStep)
	if !huntOf(oldLab, 1).hasEnough(sighted) || huntOf(newLab, 1).hasEnough(sighted) || !huntOf(newLab, 1).hasEnough(parse(t, atInsert)) {
		t.Error("a hunt ends too early or too late")
	}
}

func TestAMissCountsAsTheLimitAndLeavesTheNewLabWithoutARatio(t *testing.T) {
	all := results{
		huntOf(oldLab, 1).resultOf(parse(t, passed), ""),
		huntOf(oldLab, 2).resultOf(parse(t, noStep), ""),
		huntOf(newLab, 1).resultOf(parse(t, atInsert), ""),
		huntOf(newLab, 3).resultOf(parse(t, passed), ""),
	}
	for seeds, want := range map[int]string{2: "| > 60.0, 30.0: **45.0** | 2.0: **2.0** | 22.5 |", 3: "| 2.0, > 60.0: **31.0** |  |"} {
		table := all.table(seeds, false)
		if !strings.Contains(table, want) || !strings.Contains(table, "shop were left out") {
			t.Errorf("the table lacks %q, or is silent about the shop:\n%s", want, table)
		}
	}
}

func TestASavedMissIsRepeatedOnlyWithAnotherProgramOrLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.jsonl")
	same := huntOf(newLab, 1)
	err := new(results).add(path, same.resultOf(parse(t, passed), ""))
	if err != nil {
		t.Fatal(err)
	}

	rebuilt := same
	rebuilt.lab.Build = "other"
	longer := same
	longer.limit *= 2

	all, err := readResults(path)
	if err != nil || !all.has(same) || all.has(rebuilt) || all.has(longer) {
		t.Errorf("the results are %v, and the error is %v", all, err)
	}
}
