package child

import (
	"os/exec"
	"regexp"
	"runtime"
	"testing"
)

func coresOfAChild(t *testing.T) string {
	t.Helper()
	status, err := exec.Command("cat", "/proc/self/status").Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(regexp.MustCompile(`Cpus_allowed_list:\s*(\S+)`).FindSubmatch(status)[1])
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
