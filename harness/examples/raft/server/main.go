// Command server is a small key-value store with its own Raft, in which the classic bugs can be switched on.
//
//	MISTAKE=local-read,figure-8 server -id n1 -members n1,n2,n3
//
// Each bug is one block that begins with `if mistake(...)`, next to the correct code. Without MISTAKE, the store is meant to be correct.
//
// Read node.go first, then election.go, leader.go and follower.go. Sections such as §5.2 are those of the extended Raft paper,
// "In Search of an Understandable Consensus Algorithm". The thesis is Ongaro's "Consensus: Bridging Theory and Practice".
package main

import (
	"flag"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

var (
	self              = flag.String("id", "", "host name of this node")
	firstMembers      = flag.String("members", "", "host names of the first members")
	dataDir           = flag.String("data", "/data", "directory of the files")
	heartbeatInterval = flag.Duration("heartbeat", 100*time.Millisecond, "time between two heartbeats")
	electionTimeout   = flag.Duration("election", 300*time.Millisecond, "shortest election timeout; the longest is twice as long")
	batchMax          = flag.Int("batch", 8, "most entries in one request")
	snapshotEvery     = flag.Int("snapshot-every", 200, "entries between two snapshots")
)

const (
	port           = "8000" // for clients and for peers
	requestTimeout = 3 * time.Second
)

func main() {
	flag.Parse()
	log.SetFlags(log.Ltime | log.Lmicroseconds)
	checkMistakes()

	n := newNode(*self, strings.Split(*firstMembers, ","), *dataDir)
	go n.runTimers()
	go n.batchProposals()

	n.servePeers()
	n.serveClients()
	log.Fatal(http.ListenAndServe(":"+port, nil))
}

var mistakes = strings.Split(os.Getenv("MISTAKE"), ",")

// mistake reports whether a bug is switched on.
func mistake(name string) bool { return slices.Contains(mistakes, name) }

// checkMistakes ends the node at an unknown name, since a test with a misspelt bug would pass.
func checkMistakes() {
	known := []string{
		"none",
		"longest-log", "old-votes", "vote-not-saved",
		"figure-8", "match-from-log", "always-truncate", "commit-past-new",
		"local-read", "early-read", "lease-read", "ack-by-index",
		"reply-before-fsync", "torn-tail", "log-before-snapshot",
		"two-changes", "early-change",
	}
	for _, name := range mistakes {
		if name != "" && !slices.Contains(known, name) {
			log.Fatalf("MISTAKE has the unknown name %q; use %s", name, strings.Join(known, ", "))
		}
	}
}
