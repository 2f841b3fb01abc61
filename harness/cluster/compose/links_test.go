package compose

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
)

// db2 and db3 forward requests to db1, and return the error of a connection that breaks.
func TestBrokenConnectionsAreSeenOnlyAtTheLinksWithTheFault(t *testing.T) {
	t.Parallel()
	c := startNodes(t, writeProject(t), "db2", "db3")
	for fault, want := range map[string]string{
		"reset db2 db1": "connection reset by peer",
		"truncate db2 db1 after=50B direction=in": "EOF", // the headers of the reply are longer
	} {
		heal := inject(t, c, fault)
		if code, body := kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 5*time.Second); code == 200 || !strings.Contains(body, want) {
			t.Errorf("during %s, a put through db2 returned status %d and %q, want the error %q", fault, code, body, want)
		}
		if code, body := kvdtest.Call(t, c, "db3", "PUT", "/k", "v", 5*time.Second); code != 200 {
			t.Errorf("during %s, a put through db3 returned status %d, want 200: %s", fault, code, body)
		}
		heal()
		for _, node := range []string{"db2", "db3"} {
			if code, body := kvdtest.Call(t, c, node, "PUT", "/k", "v", 5*time.Second); code != 200 {
				t.Errorf("after %s, a put through %s returned status %d, want 200: %s", fault, node, code, body)
			}
		}
	}
}

func TestADelayAffectsOnlyItsLinksAndItsPort(t *testing.T) {
	t.Parallel()
	c := startNodes(t, writeProject(t), "db2", "db3")
	const delay = 2 * time.Second
	took := func(node string) time.Duration {
		t.Helper()
		began := time.Now()
		if code, body := kvdtest.Call(t, c, node, "PUT", "/k", "v", 20*time.Second); code != 200 {
			t.Fatalf("a put through %s returned status %d, want 200: %s", node, code, body)
		}
		return time.Since(began)
	}
	for fault, slow := range map[string][]string{
		"delay db2 db1 delay=2s direction=out": {"db2"}, "delay db1 db* delay=2s port=8000 direction=in": {"db2", "db3"},
	} {
		heal := inject(t, c, fault)
		for _, node := range []string{"db2", "db3"} {
			if d := took(node); (d >= delay) != slices.Contains(slow, node) {
				t.Errorf("during %s, a put through %s took %v, want at least %v only through %v", fault, node, d, delay, slow)
			}
		}
		heal()
	}
	shaping, err := c.Shape(t.Context(), []control.Link{{From: "db2", To: "db1"}}, control.Shape{Delay: delay, Port: 9000})
	if err != nil {
		t.Fatal(err)
	}
	if d := took("db2"); d >= delay {
		t.Errorf("with a delay at port 9000, a put to port 8000 took %v", d)
	}
	if err := shaping.Heal(t.Context()); err != nil {
		t.Error(err)
	}
}

// db2 and db3 look up db1 for each new connection. The service app is paused, so it does not answer if db2 takes it for db1.
func TestFaultsOfNameServersAffectOnlyTheirTargetsAndNames(t *testing.T) {
	t.Parallel()
	c := startNodes(t, writeProject(t), "db2", "db3")
	if err := c.Pause(t.Context(), "app"); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ fault, want string }{
		{"dns db2 name=db*", "deadline exceeded"},
		{"dns db2 answer=late delay=1s", ""},
		{"dns db2 answer=nxdomain", "no such host"},
		{"dns db2 answer=wrong name=db1 address=" + c.Addresses("app")[0].String(), "deadline exceeded"},
	} {
		disconnect := inject(t, c, "reset db2 db1")
		kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 5*time.Second)
		disconnect()
		heal := inject(t, c, test.fault)
		for _, node := range []string{"db2", "db3"} {
			began := time.Now()
			code, body := kvdtest.Call(t, c, node, "PUT", "/k", "v", 8*time.Second)
			if fails := node == "db2" && test.want != ""; fails != (code != 200) || fails && !strings.Contains(body, test.want) {
				t.Errorf("during %s, a put through %s returned status %d and %q, want the error %q only at db2", test.fault, node, code, body, test.want)
			}
			if took := time.Since(began); node == "db2" && strings.Contains(test.fault, "late") && took < time.Second {
				t.Errorf("during %s, a put through db2 took only %v", test.fault, took)
			}
		}
		heal()
		code, body := kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 10*time.Second)
		if code != 200 { // this put may have waited for the result of a lookup that began during the fault
			code, body = kvdtest.Call(t, c, "db2", "PUT", "/k", "v", 10*time.Second)
		}
		if code != 200 {
			t.Errorf("after %s, a put through db2 returned status %d, want 200: %s", test.fault, code, body)
		}
	}
}

// These names are for the tests of package manual, which imports this package.
var Image, WriteProject, Up = image, writeProject, up
