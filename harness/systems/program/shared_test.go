package program

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/linearizability"
)

// sharing is a client program in memory. The value of a put says what the program does with it.
type sharing struct {
	offers, deaf bool // a deaf program does not answer end-session

	mu      sync.Mutex
	started []string // the names of its processes
	ended   []int    // sessions
}

func (f *sharing) spawn(name string, _ io.Writer) (io.WriteCloser, io.Reader, func() string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.started = append(f.started, name)
	operations, stdin := io.Pipe()
	stdout, answers := io.Pipe()
	exit := func() string {
		operations.Close()
		answers.Close()
		return "exit status 2"
	}
	go func() {
		defer exit()
		time.Sleep(10 * time.Millisecond)
		for lines := bufio.NewScanner(operations); lines.Scan(); {
			go f.execute(lines.Text(), answers, exit)
		}
	}()
	return stdin, stdout, exit, nil
}

func (f *sharing) execute(line string, answers io.Writer, exit func() string) {
	var op struct {
		ID, Session     int
		Function, Value string
	}
	_ = json.Unmarshal([]byte(line), &op)
	switch {
	case op.Function == "end-session" && f.deaf:
		return
	case op.Function == "end-session":
		f.mu.Lock()
		f.ended = append(f.ended, op.Session)
		f.mu.Unlock()
	case op.Value == "crash":
		exit()
	case op.Value == "chatter":
		fmt.Fprintln(answers, "connecting")
	case op.Value == "late":
		time.Sleep(1500 * time.Millisecond)
	case op.Value == "slow":
		time.Sleep(900 * time.Millisecond)
	}
	fmt.Fprintf(answers, `{"id":%d,"session":%d,"all_clients":%t,"outcome":"ok","error":%q}`+"\n", op.ID, op.Session, f.offers, op.Value)
}

// withSharing calls test after three clients have put at the same time. All operations have the same id, as those have that a client repeats.
func withSharing(t *testing.T, f *sharing, test func(t *testing.T, s *System, put func(client int, value string) linearizability.Result)) {
	s, err := New(Server{"db"}, Options{Command: []string{"client"}, Spawn: f.spawn}) // outside of virtual time, as in raftlab run
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		c, _ := s.Dial("db1", func(context.Context) (string, error) { return "db1:1", nil })
		defer time.Sleep(time.Minute) // of virtual time, in which the goroutines of the program end
		defer c.Close()
		put := func(client int, value string) linearizability.Result {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return c.Do(ctx, linearizability.Operation{ID: 1, Client: client, Kind: linearizability.Put, Key: "k", Value: value})
		}
		var clients sync.WaitGroup
		for client := range 3 {
			clients.Go(func() { wantOK(t, put(client, fmt.Sprint("v", client)), fmt.Sprint("v", client)) })
		}
		clients.Wait()
		test(t, s, put)
	})
}

func wantOK(t *testing.T, r linearizability.Result, value string) {
	t.Helper()
	if r.Outcome != linearizability.OK || r.Error != value {
		t.Errorf("the put of %s returned %+v, want ok and its own answer", value, r)
	}
}

func (f *sharing) wantProcesses(t *testing.T, want int) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.started) != want {
		t.Errorf("the lab has started the processes %q, want %d", f.started, want)
	}
}

func TestOnlyAProgramThatOffersItServesAllClientsInOneProcess(t *testing.T) {
	for offers, want := range map[bool]int{true: 1, false: 3} {
		f := &sharing{offers: offers}
		withSharing(t, f, func(t *testing.T, _ *System, _ func(int, string) linearizability.Result) { f.wantProcesses(t, want) })
	}
}

func TestAHungOperationEndsOnlyItsOwnSession(t *testing.T) {
	f := &sharing{offers: true}
	withSharing(t, f, func(t *testing.T, _ *System, put func(int, string) linearizability.Result) {
		var other sync.WaitGroup
		other.Go(func() {
			for range 10 {
				wantOK(t, put(1, "slow"), "slow")
			}
		})
		if r := put(0, "late"); r.Outcome != linearizability.Unknown || r.Starting {
			t.Errorf("an operation without an answer returned %+v, want unknown", r)
		}
		wantOK(t, put(0, "slow"), "slow") // the late answer arrives meanwhile
		other.Wait()
		f.wantProcesses(t, 1)
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.ended) != 1 {
			t.Errorf("the lab has ended the sessions %v, want one", f.ended)
		}
	})
}

func TestAfterASharedProcessHasFailedEachClientGetsItsOwn(t *testing.T) {
	for value, want := range map[string]string{"crash": "ended with exit status 2", "chatter": `wrote "connecting"`, "late": "not answered end-session"} {
		f := &sharing{offers: true, deaf: true}
		withSharing(t, f, func(t *testing.T, s *System, put func(int, string) linearizability.Result) {
			put(0, value)
			time.Sleep(hungAfter + time.Second)
			for client := 1; client < 3; client++ {
				if r := put(client, "v"); r.Outcome != linearizability.Unknown || !strings.Contains(r.Error, want) {
					t.Errorf("after %s, client %d got %+v, want unknown and %q", value, client, r, want)
				}
				wantOK(t, put(client, "v"), "v")
			}
			if times, _ := s.Ended(); value == "crash" && times != 1 {
				t.Errorf("the program has ended %d times, want once", times)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			if own := f.started[1:]; !slices.Contains(own, "1") || !slices.Contains(own, "2") {
				t.Errorf("after %s, the lab has started the processes %q, want one for each client", value, own)
			}
		})
	}
}

func TestClientsThatAreAnsweredTogetherGoOnAtDifferentVirtualTimes(t *testing.T) {
	withSharing(t, &sharing{offers: true}, func(t *testing.T, _ *System, put func(int, string) linearizability.Result) {
		var clients sync.WaitGroup
		var times [3]time.Time
		for client := range times {
			clients.Go(func() {
				put(client, []string{"slow", "slow", "crash"}[client])
				times[client] = time.Now()
			})
		}
		clients.Wait()
		if times[0].Equal(times[1]) || times[1].Equal(times[2]) || times[0].Equal(times[2]) {
			t.Errorf("the clients went on at %v, want different times, so that a seed repeats their order", times)
		}
	})
}
