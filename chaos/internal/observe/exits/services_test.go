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
		"a clean exit":              {AnyFault, 0, true},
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

func TestALineDeclaresOneErrorOfAServiceAndNothingElse(t *testing.T) {
	const (
		refused = "broker is gone: dial tcp 10.0.0.2:5672: connect: connection refused"
		ofRedis = "redis.exceptions.ConnectionError: Connection closed by server."
		general = "java.lang.IllegalStateException: no broker"
	)
	for _, c := range []struct {
		declared, node, line string
		asks                 bool
	}{
		{refused, "worker-2", "cannot ack job f: dial tcp 10.0.0.3:5672: connect: connection refused", false},
		{refused, "worker-1", "dial tcp: lookup broker: no such host", true},
		{refused, "worker-1", "the connection was never opened", true},
		{refused, "api", refused, true},
		{ofRedis, "worker-1", "redis.exceptions.ConnectionError: Error 111 connecting to redis:6379. Connection refused.", false},
		{ofRedis, "worker-1", "redis.exceptions.ResponseError: wrong type of connection", true},
		{general, "worker-1", general, false},
		{general, "worker-1", "java.lang.IllegalStateException: negative balance", true},
		{"", "worker-1", "negative balance", true},
	} {
		first := OfService{Exit: Exit{Node: "worker-1", Code: 1, Line: c.declared}}
		r := &Record{Services: []Exit{{Node: c.node, Code: 1, Line: c.line}}, Deliberate: regexp.MustCompile(first.Pattern())}
		if got := r.Undeclared(); (len(got) > 0) != c.asks {
			t.Errorf("with %s, the undeclared exits after %q of %s are %v", r.Deliberate, c.line, c.node, got)
		}
	}
}
