package compose

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos/testdata/faults"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// db2 and db3 are the nodes. They store the data in db1, which is a service here, like a separate etcd.
func TestAnIsolatedNodeCannotContinueThroughAServiceThatIsNoNode(t *testing.T) {
	t.Parallel()
	c := startNodes(t, writeProject(t), "db2", "db3")
	if services := control.Services(c); !slices.Equal(services, []string{"app", "db1"}) {
		t.Fatalf("the services are %v, want app and db1", services)
	}
	put := func(node string) int {
		code, _ := kvdtest.Call(t, c, node, "PUT", "/k", "v", time.Second)
		return code
	}
	for _, test := range []struct {
		fault    string
		db2, db3 int
	}{
		{"partition db2", 0, 200}, {"partition db2 from=db1", 0, 200}, {"partition db2,db3 db1", 0, 0},
		{"crash db1", 0, 0}, {"pause db1", 0, 0},
	} {
		heal := inject(t, c, test.fault)
		for node, want := range map[string]int{"db2": test.db2, "db3": test.db3} {
			if code := put(node); (code == 200) != (want == 200) {
				t.Errorf("during %s, a put through %s returned status %d, want success: %v", test.fault, node, code, want == 200)
			}
		}
		heal()
		code := put("db2")
		for until := time.Now().Add(20 * time.Second); code != 200 && time.Now().Before(until); code = put("db2") { // db1 may still be starting
		}
		if code != 200 {
			t.Errorf("after %s, a put through db2 returned status %d, want 200", test.fault, code)
		}
	}
}

func TestASelectedServiceWithoutAPortGetsFaultsAndNoClients(t *testing.T) {
	t.Parallel()
	testenv.Long(t)
	testenv.Require(t, docker.Available(t.Context()))
	kvd := `{image: "` + image + `", command: [--listen, "0.0.0.0:8000", --data, /]`
	dir := write(t, "docker-compose.yml: services:\n  db: "+kvd+", ports: ['127.0.0.1::8000']}\n  worker: "+kvd+"}\n")
	o := Options{File: dir, Nodes: []string{"db", "worker"}, RunID: fmt.Sprintf("portless-%d", time.Now().UnixNano()), AgentImage: image}
	c, err := Start(kvdtest.Deadline(t, 3*time.Minute), kvdtest.New(image, ""), o)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	limits := strings.Join(c.Limits(), "; ")
	if nodes := control.Names(c); !slices.Equal(nodes, []string{"db"}) || !strings.Contains(limits, "worker has no port") {
		t.Errorf("the nodes are %q, and the limits are %q", nodes, limits)
	}
	inject(t, c, "crash worker")()
}

func TestTheLimitsSayIfARestartHasChangedTheAddressOfANode(t *testing.T) {
	t.Parallel()
	c := start(t, writeProject(t))
	before, moved := fmt.Sprint(c.Addresses("db3")), false                      // it has one network, so its addresses have one order
	for _, order := range [][]string{{"db3"}, {"db2", "db3"}, {"db3", "db2"}} { // Docker swaps the addresses in one of these orders
		var err error
		for _, node := range order {
			err = errors.Join(err, c.Kill(t.Context(), node, syscall.SIGKILL))
		}
		for _, node := range order {
			err = errors.Join(err, c.Start(t.Context(), node))
		}
		if err != nil {
			t.Fatal(err)
		}
		moved = moved || fmt.Sprint(c.Addresses("db3")) != before
		if slices.Contains(c.Limits(), movedLimit) != moved {
			t.Fatalf("db3 had the addresses %s, and has %v, but the limits are %q", before, c.Addresses("db3"), c.Limits())
		}
	}
}

// inject injects a fault, and returns a function that heals it and checks its evidence.
func inject(t *testing.T, c *Cluster, text string) (heal func()) {
	t.Helper()
	return faults.Inject(t, c, kvdtest.New(image, ""), text)
}
