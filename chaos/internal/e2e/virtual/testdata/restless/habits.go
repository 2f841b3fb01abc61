package main

// The tests add this file to the server of the example store. HABITS names what its nodes then do by themselves.
// Lines that begin with "truth:" tell the tests what has happened. In virtual time, the seed of the run decides each random number.

import (
	"context"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"
)

var allNodes = []string{"n1", "n2", "n3"}

func init() { log.Print("truth: start") }

func (n *Node) beginHabits() {
	habits := map[string]func(){
		"retire": func() { n.exitSometime("retires") },
		"crash":  func() { n.exitSometime("crashes") }, // the only bug
		"churn":  n.churn,
		"admit":  n.admitLate,
		"drop":   n.dropFollower,
		"idle":   func() {},
	}
	for name := range strings.SplitSeq(os.Getenv("HABITS"), ",") {
		go habits[name]()
	}
}

// exitSometime ends one process in three, each with last words of its own.
func (n *Node) exitSometime(verb string) {
	time.Sleep(2*time.Second + rand.N(4*time.Second))
	if rand.N(3) > 0 {
		return
	}

	n.mu.Lock() // so that the node logs nothing more
	code := []int{0, 1, 3, 255}[rand.N(4)]
	log.Printf("truth: process %d %s with code %d", rand.Uint32(), verb, code)
	os.Exit(code)
}

// churn lets the leader drop any follower, and take it back sooner or later.
func (n *Node) churn() {
	for {
		time.Sleep(rand.N(2 * time.Second))
		isComplete := len(n.missing()) == 0
		switch {
		case rand.N(3) > 0:
		case isComplete:
			n.drop()
		default:
			n.admit()
		}
	}
}

func (n *Node) admitLate() {
	time.Sleep(4 * time.Second)
	n.admit()
}

func (n *Node) dropFollower() {
	time.Sleep(4 * time.Second)
	n.drop()
}

func (n *Node) missing() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(allNodes), n.isMember)
}

func (n *Node) admit() {
	for _, id := range n.missing() {
		n.changeByItself(id, true)
	}
}

func (n *Node) drop() {
	others := slices.DeleteFunc(slices.Clone(allNodes), func(id string) bool { return id == n.id })
	n.changeByItself(others[rand.N(len(others))], false)
}

// changeByItself has an effect only at the leader.
func (n *Node) changeByItself(id string, votes bool) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	err := n.changeMembers(ctx, id, votes)
	if err == nil {
		log.Printf("truth: %s votes: %v", id, votes)
	}
}
