package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// lead is the process of n1. It compacts its log before it adds n3, which therefore needs a snapshot.
func lead(followers string) {
	n2, n3, _ := strings.Cut(followers, " ")
	transport := failing{listen(), make(chan struct{})}
	n1 := start("n1", transport)
	check(n1.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: transport.LocalAddr()}}}).Error())
	<-n1.LeaderCh()
	check(n1.AddVoter("n2", raft.ServerAddress(n2), 0, 0).Error())

	for range raft.DefaultConfig().TrailingLogs + 100 {
		n1.Apply(nil, 0)
	}
	check(n1.Barrier(0).Error())
	check(n1.Snapshot().Error())
	check(n1.AddVoter("n3", raft.ServerAddress(n3), 0, 0).Error())
	close(transport.added)

	time.Sleep(time.Minute + 2**patience)
	panic("n1 has sent no snapshot")
}

// failing is the TCP transport of the library. It only chooses the moment of the fault.
type failing struct {
	*raft.NetworkTransport
	added chan struct{} // closed when the configuration with three voters is committed
}

func (t failing) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	<-t.added
	if !*midway {
		fail("is about to send a snapshot to n3")
	}
	return t.NetworkTransport.InstallSnapshot(id, to, q, a, io.MultiReader(io.LimitReader(data, q.Size/2), secondHalf{}))
}

type secondHalf struct{}

func (secondHalf) Read([]byte) (int, error) {
	fail("has sent half of a snapshot to n3")
	return 0, io.EOF
}

// fail does not return.
func fail(moment string) {
	signal := syscall.SIGSTOP
	switch *fault {
	case "kill":
		signal = syscall.SIGKILL
	case "cut":
		dropPackets()
	}

	fmt.Printf("n1 leads, and %s; its fault: %s\n", moment, *fault)
	check(syscall.Kill(os.Getpid(), signal))
	select {}
}
