// Command hraft-stalled-snapshot starts three voters of hashicorp/raft with default settings and TCP. The leader, a child process, fails
// after it has sent half of a snapshot. The exit code is 1 if the other two nodes do not commit a write.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

var (
	fault    = flag.String("fault", "pause", "what happens to the leader: pause, cut (only on Linux), or kill, which is a control")
	midway   = flag.Bool("midway", true, "inject the fault in the middle of the snapshot; false is a control, with the fault before it")
	patience = flag.Duration("wait", 30*time.Second, "how long to wait for a write")
	debug    = flag.Bool("debug", false, "print the logs of the nodes")
)

// followersVariable gives the child process the addresses of n2 and n3.
const followersVariable = "HRAFT_FOLLOWERS"

func main() {
	flag.Parse()
	if !slices.Contains([]string{"pause", "cut", "kill"}, *fault) {
		fmt.Fprintf(os.Stderr, "-fault %q is not pause, cut or kill\n", *fault)
		os.Exit(2)
	}

	if followers := os.Getenv(followersVariable); followers != "" {
		lead(followers)
	} else if !run() {
		os.Exit(1)
	}
}

func run() (recovered bool) {
	n2 := listen()
	n3 := listen()
	nodes := []*raft.Raft{start("n2", n2), start("n3", n3)}

	leader := exec.Command(must(os.Executable()), os.Args[1:]...)
	leader.Env = append(os.Environ(), fmt.Sprintf("%s=%s %s", followersVariable, n2.LocalAddr(), n3.LocalAddr()))
	leader.Stderr = os.Stderr
	report := bufio.NewReader(must(leader.StdoutPipe()))
	check(leader.Start())
	defer leader.Wait()
	defer leader.Process.Kill()
	fmt.Print(must(report.ReadString('\n')))

	if commits(nodes, *patience) {
		return true
	}
	fmt.Printf("VIOLATION: n2 and n3 are connected, but have committed nothing for %v; n2 is a %v, and n3 a %v\n",
		*patience, nodes[0].State(), nodes[1].State())
	fmt.Println("n1 is killed")
	check(leader.Process.Kill())
	commits(nodes, *patience)
	return false
}

func commits(nodes []*raft.Raft, limit time.Duration) bool {
	for began := time.Now(); time.Since(began) < limit; time.Sleep(20 * time.Millisecond) {
		for _, n := range nodes {
			if n.State() == raft.Leader && n.Apply(nil, 0).Error() == nil {
				fmt.Printf("n2 and n3 commit a write after %.1f s\n", time.Since(began).Seconds())
				return true
			}
		}
	}
	return false
}

func listen() *raft.NetworkTransport {
	return must(raft.NewTCPTransport("127.0.0.1:0", nil, 3, 10*time.Second, logs()))
}

func start(id raft.ServerID, transport raft.Transport) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = id
	config.LogOutput = logs()
	store := raft.NewInmemStore()
	return must(raft.NewRaft(config, zeros{}, store, store, raft.NewInmemSnapshotStore(), transport))
}

func logs() io.Writer {
	if *debug {
		return os.Stderr
	}
	return io.Discard
}

// zeros is a state machine, and its snapshot of 4 MiB.
type zeros struct{}

func (zeros) Apply(*raft.Log) any                 { return nil }
func (zeros) Snapshot() (raft.FSMSnapshot, error) { return zeros{}, nil }
func (zeros) Restore(io.ReadCloser) error         { return nil }
func (zeros) Release()                            {}

func (zeros) Persist(to raft.SnapshotSink) error {
	must(to.Write(make([]byte, 4<<20)))
	return to.Close()
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
