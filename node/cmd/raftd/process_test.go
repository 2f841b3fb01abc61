package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// member is a raftd process that a test has started.
type member struct {
	t       *testing.T
	address string
	data    string
	ca      string // file with the CA of the cluster; empty without TLS
	cmd     *exec.Cmd
	stderr  bytes.Buffer
}

// lastPort is the port that freeAddress has returned last.
var lastPort atomic.Int32

// freeAddress returns a free local address, and never returns the same address twice, because tests run in parallel. Linux chooses
// higher ports for outgoing connections, so no outgoing connection can take the port while its node is stopped.
func freeAddress(t *testing.T) string {
	t.Helper()
	for {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", lastPort.Add(1)))
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		return l.Addr().String()
	}
}

// cluster starts a cluster of n nodes and waits until all are ready.
func cluster(t *testing.T, n int) []*member {
	t.Helper()
	nodes := []*member{start(t, "", t.TempDir())}
	for len(nodes) < n {
		nodes = append(nodes, start(t, "", t.TempDir(), "--join", nodes[0].address))
	}
	return nodes
}

// start starts a node and waits until the node is ready. If address is empty, start chooses a free port.
func start(t *testing.T, address, data string, args ...string) *member {
	t.Helper()
	m := launch(t, address, data, args...)
	m.awaitReady()
	return m
}

// launch starts a node without waiting until the node is ready.
func launch(t *testing.T, address, data string, args ...string) *member {
	t.Helper()
	m := prepare(t, address, data, args...)
	m.cmd.Stderr = &m.stderr
	m.run()
	return m
}

// prepare returns a node that is not running yet.
func prepare(t *testing.T, address, data string, args ...string) *member {
	t.Helper()
	if address == "" {
		address = freeAddress(t)
	}
	return &member{t: t, address: address, data: data, cmd: exec.Command(program(t), append([]string{"--listen", address, "--data", data}, args...)...)}
}

func (m *member) run() {
	m.t.Helper()
	if err := m.cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		m.kill()
		if m.t.Failed() {
			m.t.Logf("log of %s:\n%s", m.address, m.stderr.String())
		}
	})
}

// await repeats check until it returns an empty string. After a minute, await fails the test and prints the last string.
func await(t *testing.T, check func() (problem string)) {
	t.Helper()
	deadline, tick := time.Now().Add(time.Minute), time.NewTicker(20*time.Millisecond)
	defer tick.Stop()
	for problem := check(); problem != ""; problem = check() {
		if time.Now().After(deadline) {
			t.Fatalf("still wrong after a minute: %s", problem)
		}
		<-tick.C
	}
}

func (m *member) url() string {
	if m.ca != "" {
		return "https://" + m.address
	}
	return "http://" + m.address
}

func (m *member) awaitReady() {
	m.t.Helper()
	args := []string{"--ready", "--nodes", m.url()}
	if m.ca != "" {
		args = append(args, "--tls-ca", m.ca)
	}
	await(m.t, func() string {
		if err := health(newSession("health", args, io.Discard, io.Discard)); err != nil { // in this process: a new one for each try needs more CPU time than the nodes
			return fmt.Sprintf("%s is not ready: %v", m.address, err)
		}
		return ""
	})
}

func (m *member) kill() {
	if m.cmd.ProcessState == nil {
		m.cmd.Process.Kill()
		m.cmd.Wait()
	}
}

// stop ends the node with SIGTERM. The exit code must be 0.
func (m *member) stop() {
	m.t.Helper()
	if err := m.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		m.t.Fatal(err)
	}
	if err := m.cmd.Wait(); err != nil {
		m.t.Errorf("after SIGTERM the node exited with %v, want exit code 0", err)
	}
}

// request returns the status code and the body of a reply. The status code is 0 if there is no reply. In `headers`, each name is
// followed by its value.
func (m *member) request(method, path, body string, headers ...string) (int, string) {
	m.t.Helper()
	request, err := http.NewRequestWithContext(m.t.Context(), method, m.url()+path, strings.NewReader(body))
	if err != nil {
		m.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded") // curl -d sends this header
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	transport := &http.Transport{DisableKeepAlives: true}
	if m.ca != "" {
		pem, err := os.ReadFile(m.ca)
		if err != nil {
			m.t.Fatal(err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem)
	}
	reply, err := transport.RoundTrip(request)
	if err != nil {
		return 0, err.Error()
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil {
		return 0, err.Error()
	}
	return reply.StatusCode, string(text)
}

// ask sends a request and returns the body of the reply. If the reply has another status than want, the test fails.
func (m *member) ask(want int, method, path, body string, headers ...string) string {
	m.t.Helper()
	status, reply := m.request(method, path, body, headers...)
	if status != want {
		m.t.Fatalf("%s %s: got status %d and body %s, want status %d", method, path, status, reply, want)
	}
	return reply
}

func (m *member) put(key, value string) {
	m.t.Helper()
	m.ask(200, "PUT", "/"+key, value)
}

// expect fails the test if a linearizable read does not return the value.
func (m *member) expect(key, value string) {
	m.t.Helper()
	if got := m.ask(200, "GET", "/"+key, ""); got != value {
		m.t.Fatalf("%s has the value %q for the key %s, want %q", m.address, got, key, value)
	}
}

// command runs raftd until the process exits, and returns its output.
func command(t *testing.T, args ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program(t), args...)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	return string(out), err
}
