package fault

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
)

// net/http reads HTTP_PROXY once in a process, so the test runs again in a process of its own. It also uses no proxy for a loopback address or
// for exactly "localhost" (useProxy in golang.org/x/net/http/httpproxy). "LOCALHOST" is neither, and still leads to this machine.
func TestAFailpointIgnoresTheProxyOfTheEnvironment(t *testing.T) {
	const child = "RAFTLAB_TEST_GOFAIL"
	if address := os.Getenv(child); address != "" {
		request, err := http.NewRequest(http.MethodPut, "http://"+address, nil)
		if err != nil {
			t.Fatal(err)
		}
		if proxy, err := http.ProxyFromEnvironment(request); proxy == nil {
			t.Fatalf("net/http would use no proxy for %s, so this test shows nothing (error: %v)", address, err)
		}
		f, err := ParseFault("failpoint n1 name=beforeReply")
		if err != nil {
			t.Fatal(err)
		}
		n := failpointNode{address: address}
		if err := (&failpoint{before: map[string]int{}}).Apply(t.Context(), &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}}, Cluster: n, System: n}); err != nil {
			t.Fatal(err)
		}
		return
	}
	var atNode, atProxy atomic.Int32
	counting := func(requests *atomic.Int32) string {
		s := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
		t.Cleanup(s.Close)
		return s.URL
	}
	node := counting(&atNode)
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), "HTTP_PROXY="+counting(&atProxy), "NO_PROXY=", "no_proxy=", child+"=LOCALHOST"+node[strings.LastIndex(node, ":"):])
	if out, err := again.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if atNode.Load() == 0 || atProxy.Load() != 0 {
		t.Errorf("the node got %d requests and the proxy %d, want all at the node", atNode.Load(), atProxy.Load())
	}
}
