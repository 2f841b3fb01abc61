package kubernetes

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

// followJob follows a Job. The shell commands `answers` replace kubectl. They are branches of a case statement for its arguments.
// The pauses between the calls take no real time.
func followJob(t *testing.T, answers string) (code int, err error) {
	t.Helper()
	replaceKubectl(t, answers)
	synctest.Test(t, func(t *testing.T) { code, err = Job{Name: "lab"}.Follow(t.Context(), func(string) {}) })
	return code, err
}

// followInterruptedJob is like followJob, but the user has interrupted the run.
func followInterruptedJob(t *testing.T, answers string) (code int, err error) {
	t.Helper()
	replaceKubectl(t, answers)
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		interrupt()
		code, err = Job{Name: "lab"}.Follow(ctx, func(string) {})
	})
	return code, err
}

func replaceKubectl(t *testing.T, answers string) {
	t.Helper()
	dir := t.TempDir()
	script := "#!/bin/sh\ncd \"$(dirname \"$0\")\"\necho \"$@\" >> calls\ncase \"$*\" in\n" + answers + "\nesac\n"
	must(t, os.WriteFile(filepath.Join(dir, "kubectl"), []byte(script), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestARunInAPodWhoseLogCannotBeReadEndsWithAnError(t *testing.T) {
	_, err := followJob(t, `*"get pods"*) echo "lab-1 Succeeded 0";; *) exit 1;;`)
	if err == nil || !strings.Contains(err.Error(), "the log of pod lab-1 cannot be read") {
		t.Errorf("Follow returned %v, want an error about the log of pod lab-1", err)
	}
}

func TestARunInAPodSurvivesAnOutageOfTheAPIServer(t *testing.T) {
	code, err := followJob(t, `
*"get pods"*)
	case $(grep -c "get pods" calls) in
	1) echo "lab-1 Running ";;
	2 | 3) echo "connection refused" >&2; exit 1;;
	*) echo "lab-1 Succeeded 7";;
	esac;;
*logs*) test "$(grep -c "get pods" calls)" -gt 3;;`)
	if code != 7 || err != nil {
		t.Errorf("kubectl failed twice, and Follow returned the exit code %d and the error %v; want the exit code 7 of the pod", code, err)
	}
}

func TestARunWhosePodNeverStartsEndsWithAnError(t *testing.T) {
	for name, c := range map[string]struct{ answers, says string }{
		"refused by the kubelet": {`*status.message*) echo "not enough cpu";; *range*name*) echo "lab-1 Failed ";; *"get job"*) echo "Failed: backoff limit";;`, "not enough cpu"},
		"deleted while pending":  {`*"get job"*) echo "Failed: backoff limit";;`, "Failed: backoff limit"},
		"the Job was deleted":    {`*"get job"*) echo "Error from server (NotFound)" >&2; exit 1;;`, "NotFound"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := followJob(t, c.answers); err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("Follow returned %v, want an error with %q", err, c.says)
			}
		})
	}
}

func TestAnInterruptDeletesTheJobAfterAnOutageOfTheAPIServer(t *testing.T) {
	code, err := followInterruptedJob(t, `
*"delete job"*) test "$(grep -c "delete job" calls)" -gt 2 && touch deleted;;
*"get pods"*) if test -e deleted || test "$(grep -c "get pods" calls)" -gt 30; then echo "lab-1 Failed $(test -e deleted && echo 130 || echo 1)"; else echo "lab-1 Running "; fi;;`)
	if code != 130 || err != nil {
		t.Errorf("two attempts to delete the Job failed, and Follow returned the exit code %d and the error %v; want the exit code 130 of the interrupted pod", code, err)
	}
}

func TestAnInterruptBeforeThePodStartsIsNoError(t *testing.T) {
	_, err := followInterruptedJob(t, `*range*name*) echo "lab-1 Pending ";; *"get job"*) echo "Error from server (NotFound)" >&2; exit 1;;`)
	if !errors.Is(err, ErrPodDeleted) {
		t.Errorf("Follow returned %v, want ErrPodDeleted", err)
	}
}

func TestARunInAPodWaitsUntilASuspendedJobIsResumed(t *testing.T) {
	code, err := followJob(t, `
*"get job"*) echo "Suspended: Job suspended";;
*"get pods"*) test "$(grep -c "get job" calls)" -lt 4 || echo "lab-1 Succeeded 7";;`)
	if code != 7 || err != nil {
		t.Errorf("a queue resumed the Job after a while, and Follow returned the exit code %d and the error %v; want the exit code 7 of the pod", code, err)
	}
}

// The first call of kubectl ends early. After the log was rotated, the second call prints only the newest file.
func TestNoLineIsLostOrRepeatedAfterTheLogOfAPodWasRotated(t *testing.T) {
	replaceKubectl(t, `
*"get pods"*) if test "$(grep -c logs calls)" = 0; then echo "lab-1 Running "; else echo "lab-1 Succeeded 0"; fi;;
*logs*)
	if test "$(grep -c logs calls)" = 1; then
		echo "2026-12-22T10:00:00.000000001Z one"
		echo "2026-12-22T10:00:00.000000002Z two"
		echo "2026-12-22T10:00:00.000000002Z three"
		exit 1
	fi
	echo "2026-12-22T10:00:00.000000002Z two"
	echo "2026-12-22T10:00:00.000000002Z three"
	echo "2026-12-22T10:00:00.000000003Z the result";;`)
	var lines []string
	if _, err := (Job{Name: "lab"}).Follow(t.Context(), func(line string) { lines = append(lines, line) }); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(lines, ", "), "one, two, three, the result"; got != want {
		t.Errorf("Follow read %q, want %q", got, want)
	}
}
