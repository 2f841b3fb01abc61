package exits

import (
	"regexp"
	"testing"
	"time"
)

func TestOnlyAnExitOfAServiceThatTheLabHasNotCausedIsAQuestion(t *testing.T) {
	for name, c := range map[string]struct {
		cause Kind
		code  int
		asks  bool
	}{
		"a clean exit":              {AnyFault, 0, false},
		"an error":                  {AnyFault, 1, true},
		"an abort":                  {AnyFault, 134, true},
		"a kill from outside":       {AnyFault, 137, true},
		"a kill by the lab":         {Kill, 137, false},
		"a crash during that fault": {Kill, 1, true},
		"an error after a stop":     {Stop, 1, false},
		"an error of the disk":      {DiskError, 1, false},
		"an error during the start": {Starting, 1, true},
	} {
		r := &Record{
			Services: []Exit{{Node: "worker", At: time.Second, Code: c.code, Line: "failed to join"}},
			Causes:   []Cause{{Kind: c.cause, Node: "worker", To: time.Minute, Code: 143}},
		}
		if got := r.Undeclared(); (len(got) > 0) != c.asks {
			t.Errorf("%s: the undeclared exits are %v", name, got)
		}
	}
}

func TestOneLineDeclaresEachLostConnectionOfAServiceAndNothingElse(t *testing.T) {
	first := OfService{Exit{Node: "worker-1", Code: 1, Line: "broker is gone: EOF"}}
	declared := Declarations{Deliberate: regexp.MustCompile(first.Pattern())}

	for _, c := range []struct {
		node, line string
		asks       bool
	}{
		{"worker-2", "broker is gone: dial tcp 10.0.0.2:5672: connect: connection refused", false},
		{"worker-1", "dial tcp: lookup broker: no such host", false},
		{"worker-1", "ConnectionResetError: [Errno 104] Connection reset by peer", false},
		{"worker-1", "AttributeError: 'NoneType' object has no attribute 'connect'", true},
		{"worker-1", "shutting down", true},
		{"api", "broker is gone: EOF", true},
	} {
		r := &Record{Services: []Exit{{Node: c.node, Code: 1, Line: c.line}}, Declarations: declared}
		if got := r.Undeclared(); (len(got) > 0) != c.asks {
			t.Errorf("with %s, the undeclared exits after %q of %s are %v", declared.Deliberate, c.line, c.node, got)
		}
	}
}
