package child

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var allowedCores = regexp.MustCompile(`Cpus_allowed_list:\s*(\S+)`)

func coresOfAChild(t *testing.T) string {
	t.Helper()
	status, err := exec.Command("cat", "/proc/self/status").Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(allowedCores.FindSubmatch(status)[1])
}

func TestChildrenAtTheSameTimeHaveOneCoreEach(t *testing.T) {
	var first, second string
	OnOneCore(func() {
		first = coresOfAChild(t)
		done := make(chan struct{})
		go func() {
			defer close(done)
			OnOneCore(func() { second = coresOfAChild(t) })
		}()
		<-done
	})
	if one := regexp.MustCompile(`^\d+$`); !one.MatchString(first) || !one.MatchString(second) || first == second && runtime.NumCPU() > 1 {
		t.Errorf("the children have the cores %s and %s", first, second)
	}
}

func TestALaterChildHasAllCoresAgain(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before := coresOfAChild(t)
	OnOneCore(func() {})
	if after := coresOfAChild(t); after != before {
		t.Errorf("a child had the cores %s, and now has %s", before, after)
	}
}

// coresOfThreads returns the different sets of cores that the threads of this process have.
func coresOfThreads() map[string]bool {
	sets := map[string]bool{}
	files, _ := filepath.Glob("/proc/self/task/*/status")
	for _, file := range files {
		status, _ := os.ReadFile(file) // a thread may have ended
		for _, found := range allowedCores.FindAllSubmatch(status, 1) {
			sets[string(found[1])] = true
		}
	}
	return sets
}

func TestAllThreadsStayOnOneCoreUntilTheRelease(t *testing.T) {
	before := coresOfThreads()
	release := StayOnCore()
	during := slices.Collect(maps.Keys(coresOfThreads()))
	release()
	after := coresOfThreads()
	if len(during) != 1 || strings.ContainsAny(during[0], ",-") || !maps.Equal(before, after) {
		t.Errorf("the threads had the cores %v, then %v, and now %v", before, during, after)
	}
}

func TestAProcessStaysOnTheCoreThatItWasLent(t *testing.T) {
	for range runtime.NumCPU() {
		variable, release := LendCore()
		defer release()
		name, lent, _ := strings.Cut(variable, "=")
		t.Setenv(name, lent)

		leave := StayOnCore()
		got := coresOfAChild(t)
		leave()
		if !HasLentCore() || got != lent {
			t.Errorf("the process was lent the core %q, and stays on %s", lent, got)
		}
	}
}
