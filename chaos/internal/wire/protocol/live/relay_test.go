//go:build live

package live

import (
	"bytes"
	"context"
	"flag"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

var (
	update       = flag.Bool("update", false, "write the transcripts into ../testdata")
	expectWithin = flag.Duration("expect-within", 20*time.Second, "how long a piece may take to pass the relay")
)

const (
	password = transcript.Password
	patience = 2 * time.Minute

	// transcriptMax keeps the connections with large bodies out of the repository.
	transcriptMax = 32 << 10
)

// A relay passes connections on to a server, and decodes each piece before it does.
type relay struct {
	t       *testing.T
	address string

	mu          sync.Mutex
	connections [][]transcript.Piece
	meanings    []string // since the last call of expect
	stored      []protocol.Write
	sessions    protocol.Sessions
	changed     chan struct{}
}

// newRelay returns a relay that checks and saves its transcripts at the end of the test.
func newRelay(t *testing.T, name, server string) *relay {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	r := &relay{t: t, address: listener.Addr().String(), changed: make(chan struct{}, 1)}

	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			r.connect(&running, client, must(net.Dial("tcp", server)))
		}
	})

	t.Cleanup(func() {
		listener.Close()
		running.Wait()
		r.finish(name)
	})
	return r
}

func (r *relay) connect(running *sync.WaitGroup, client, server net.Conn) {
	r.mu.Lock()
	number := len(r.connections)
	r.connections = append(r.connections, nil)
	r.mu.Unlock()

	// A transcript is replayed alone, but a write may depend on other connections.
	decoder := protocol.NewConn(transcript.IsID)
	counter := r.sessions.NewConn(transcript.IsID)
	hangUp := func() {
		client.Close()
		server.Close()
	}
	context.AfterFunc(r.t.Context(), hangUp)

	pass := func(from, to net.Conn) {
		defer hangUp()
		buffer := make([]byte, 32<<10)
		for {
			size, err := from.Read(buffer)
			if err != nil {
				return
			}
			r.record(number, decoder, counter, from == client, bytes.Clone(buffer[:size]))
			to.Write(buffer[:size])
		}
	}
	running.Go(func() { pass(client, server) })
	running.Go(func() { pass(server, client) })
}

func (r *relay) record(connection int, decoder, counter *protocol.Conn, fromClient bool, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()

	message := decoder.Feed(fromClient, data, false)
	meaning := transcript.Describe(message, decoder)
	r.connections[connection] = append(r.connections[connection], transcript.Piece{FromClient: fromClient, Data: data, Meaning: meaning})
	r.meanings = append(r.meanings, meaning)
	r.stored = append(r.stored, counter.Feed(fromClient, data, false).Stored...)

	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// expect waits for pieces with these meanings, in this order. Other pieces may come between them. A meaning that ends with … is a prefix,
// for a piece whose details depend on how the writes of its sender meet.
func (r *relay) expect(meanings ...string) {
	r.t.Helper()
	deadline := time.After(*expectWithin)
	for len(meanings) > 0 {
		prefix, isPrefix := strings.CutSuffix(meanings[0], " …")

		r.mu.Lock()
		seen := r.meanings
		at := slices.IndexFunc(seen, func(m string) bool { return m == meanings[0] || isPrefix && strings.HasPrefix(m+" ", prefix+" ") })
		r.meanings = seen[at+1:]
		r.mu.Unlock()

		if at >= 0 {
			meanings = meanings[1:]
			continue
		}

		select {
		case <-r.changed:
		case <-deadline:
			r.t.Errorf("no piece means\n\t%s\namong\n\t%s", meanings[0], strings.Join(seen, "\n\t"))
			return
		}
	}
}

// expectStored compares the writes that the decoder has counted with what the server says that it has.
func (r *relay) expectStored(name string, count int) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()

	writes := slices.DeleteFunc(slices.Clone(r.stored), func(w protocol.Write) bool { return w.Name != name || !w.Adds })
	if len(writes) != count || count == 0 {
		r.t.Errorf("the server has stored %s %d times, and the decoder has counted %v", name, count, writes)
	}
}

func (r *relay) finish(name string) {
	for i, pieces := range r.connections {
		err := transcript.Replay(pieces)
		for seed := uint64(0); seed < 5 && err == nil; seed++ {
			err = transcript.ReplaySplit(pieces, seed)
		}
		if err != nil {
			r.t.Errorf("connection %d: %v", i+1, err)
		}

		text := transcript.Format(pieces)
		if *update && !r.t.Failed() && len(pieces) > 0 && len(text) <= transcriptMax {
			check(os.WriteFile(filepath.Join("..", "testdata", name+"-"+strconv.Itoa(i+1)+".txt"), []byte(text), 0o644))
		}
	}
}

// A host runs the programs of one server in a folder of their own, and not as root, which PostgreSQL and MariaDB refuse.
type host struct {
	t       *testing.T
	dir     string
	port    string
	address string
	env     []string
	user    *syscall.Credential
	stop    syscall.Signal
}

func newHost(t *testing.T) *host {
	h := &host{t: t, dir: must(os.MkdirTemp("", "raftlab-live-")), port: freePort(), stop: syscall.SIGKILL}
	h.address = "127.0.0.1:" + h.port
	t.Cleanup(func() { os.RemoveAll(h.dir) })

	if os.Getuid() == 0 {
		nobody := must(user.Lookup("nobody"))
		h.user = &syscall.Credential{Uid: uint32(must(strconv.Atoi(nobody.Uid))), Gid: uint32(must(strconv.Atoi(nobody.Gid)))}
		check(os.Chown(h.dir, int(h.user.Uid), int(h.user.Gid)))
	}
	return h
}

func freePort() string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

func (h *host) write(name, text string) string {
	path := filepath.Join(h.dir, name)
	check(os.WriteFile(path, []byte(text), 0o600))
	if h.user != nil {
		check(os.Chown(path, int(h.user.Uid), int(h.user.Gid)))
	}
	return path
}

func (h *host) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = h.dir
	cmd.Env = append([]string{"HOME=" + h.dir, "PATH=" + os.Getenv("PATH"), "LANG=C.UTF-8"}, h.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: h.user, Setpgid: true}
	cmd.WaitDelay = time.Second
	return cmd
}

func (h *host) run(args ...string) {
	h.t.Helper()
	output, err := h.command(args...).CombinedOutput()
	if err != nil {
		h.t.Fatalf("%v: %v\n%s", args, err, output)
	}
}

// serve starts a server, and returns when its output has the text `ready`.
func (h *host) serve(ready string, args ...string) {
	h.t.Helper()
	output := &watcher{wanted: ready, found: make(chan struct{})}
	cmd := h.command(args...)
	cmd.Stdout = output
	cmd.Stderr = output
	check(cmd.Start())

	ended := make(chan struct{})
	go func() {
		cmd.Wait()
		close(ended)
	}()

	stop := func() {
		syscall.Kill(-cmd.Process.Pid, h.stop)
		<-ended
	}
	h.t.Cleanup(stop)

	select {
	case <-output.found:
		return
	case <-ended:
	case <-time.After(patience):
		stop()
	}
	h.t.Fatalf("%s did not say %q:\n%s", args[0], ready, output.text)
}

type watcher struct {
	wanted string
	text   string
	found  chan struct{}
}

func (w *watcher) Write(data []byte) (int, error) {
	if !strings.Contains(w.text, w.wanted) {
		w.text += string(data)
		if strings.Contains(w.text, w.wanted) {
			close(w.found)
		}
	}
	return len(data), nil
}

// certificate writes cert.pem and key.pem.
func (h *host) certificate() {
	h.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-keyout", "key.pem", "-out", "cert.pem")
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func mustFail[T any](_ T, err error) {
	if err == nil {
		panic("the server has accepted what it should refuse")
	}
}
