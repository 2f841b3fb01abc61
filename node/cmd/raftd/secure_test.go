package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/testca"
)

// issue creates a certificate for the nodes of a test, and returns the TLS flags for the nodes.
func issue(t *testing.T, ca *testca.CA) []string {
	t.Helper()
	ca.Issue(t, "node", nil)
	return []string{"--tls-cert", ca.File("node"), "--tls-key", ca.File("node-key"), "--tls-ca", ca.File("ca")}
}

// secureCluster starts a cluster of n nodes with TLS and waits until all nodes are ready. `ca` is the file with the certificate
// of the CA.
func secureCluster(t *testing.T, n int, ca string, flags []string) (nodes []*member) {
	t.Helper()
	for i := range n {
		args := flags
		if i > 0 {
			args = append(args[:len(args):len(args)], "--join", nodes[0].address)
		}
		m := launch(t, "", t.TempDir(), args...)
		m.ca = ca
		m.awaitReady()
		nodes = append(nodes, m)
	}
	return nodes
}

func TestNodesUseMutualTLSAndClientsUseAToken(t *testing.T) {
	t.Parallel()
	ca := testca.New(t, time.Hour)
	token := ca.File("token")
	if err := os.WriteFile(token, []byte("open-sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	nodes := secureCluster(t, 3, ca.File("ca"), append(issue(t, ca), "--token-file", token))
	bearer := []string{"Authorization", "Bearer open-sesame"}
	for _, m := range nodes { // followers must forward the write
		m.ask(200, "PUT", "/k", "v", bearer...)
	}
	follower := nodes[1]
	if got := follower.ask(200, "GET", "/k", "", bearer...); got != "v" {
		t.Errorf("the key has the value %q, want v", got)
	}
	follower.ask(401, "PUT", "/k", "stolen")
	follower.ask(401, "PUT", "/k", "stolen", "Authorization", "Bearer open-barley")
	follower.ask(403, "GET", "/__pyraft/stream", "", bearer...) // the client has no certificate
	if reply, err := http.Get("http://" + follower.address + "/livez"); err == nil {
		reply.Body.Close()
		if reply.StatusCode == http.StatusOK {
			t.Error("a node with TLS served a request without TLS")
		}
	}
	// The nodes must also measure round-trip times on encrypted streams.
	await(t, func() string {
		metrics := nodes[0].ask(200, "GET", "/metrics", "", bearer...)
		if strings.Count(metrics, "\nraft_peer_rtt_seconds_count{") != 2 {
			return "the metrics lack the round-trip times of two peers:\n" + metrics
		}
		return ""
	})
}

func TestARefusedNodeReportsTheReason(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ca := testca.New(t, time.Hour)
	secure := issue(t, ca)
	first := secureCluster(t, 1, ca.File("ca"), append(secure, "--token", "open-sesame"))[0]
	join := []string{"--join", first.address, "--join-timeout", "2s"} // on a busy machine, a reply can take a second
	for name, c := range map[string]struct {
		args []string
		says string
	}{
		"no token":                    {append(join, secure...), "the node requires the cluster token; set --token-file"},
		"wrong token":                 {append(append(join, "--token", "open-barley"), secure...), "requires the cluster token"},
		"no TLS":                      {append(join, "--token", "open-sesame"), "the node requires TLS; start this node with --tls-cert, --tls-key and --tls-ca"},
		"listens only on loopback":    {append(join, "--advertise", "n1:8000"), "other machines cannot reach it; add --listen"},
		"name not in the certificate": {append(secure, "--advertise", "n77:8000"), "other nodes dial n77:8000 and would refuse this certificate"},
	} {
		data := filepath.Join(t.TempDir(), "new")
		out, err := command(t, append([]string{"--listen", freeAddress(t), "--data", data}, c.args...)...)
		if err == nil || !strings.Contains(out, c.says) || strings.Contains(out, "remove --join") {
			t.Errorf("%s: raftd exited with %v and printed %s; want an error that contains %q", name, err, out, c.says)
		}
		if _, err := os.Stat(data); err == nil {
			t.Errorf("%s: the node failed to join but created a data directory", name)
		}
	}
}

func TestSIGHUPReloadsTheCertificates(t *testing.T) {
	t.Parallel()
	ca := testca.New(t, time.Hour)
	n := secureCluster(t, 1, ca.File("ca"), issue(t, ca))[0]
	if metrics := n.ask(200, "GET", "/metrics", ""); !strings.Contains(metrics, "\nraft_certificate_expiry_timestamp_seconds 1.") {
		t.Errorf("the metrics do not contain the expiry time of the certificate:\n%s", metrics)
	}
	next := ca.Issue(t, "node", nil)
	if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	await(t, func() string {
		conn, err := tls.Dial("tcp", n.address, &tls.Config{RootCAs: ca.Pool})
		if err != nil {
			return err.Error()
		}
		defer conn.Close()
		if !conn.ConnectionState().PeerCertificates[0].Equal(next) {
			return "the node still uses the old certificate"
		}
		return ""
	})
}

// The test runs the commands of the section on certificates in OPERATIONS.md: openssl creates the certificates of a cluster, and curl sends requests to the
// cluster.
func TestTheDocumentedCertificatesWork(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, program := range []string{"openssl", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			testenv.Require(t, fmt.Errorf("%s is not installed", program))
		}
	}
	page, err := os.ReadFile("../../OPERATIONS.md")
	if err != nil {
		t.Fatal(err)
	}
	var commands strings.Builder
	for _, block := range shellBlocks.FindAllSubmatch(certificatesSection.Find(page), -1) {
		commands.Write(block[1])
	}
	certificates, ask, ok := strings.Cut(commands.String(), "curl ")
	if !ok || !strings.Contains(certificates, "openssl x509") {
		t.Fatalf("the section must contain openssl commands followed by a curl command:\n%s", page)
	}
	dir := t.TempDir()
	sh := func(script string) string {
		t.Helper()
		c := exec.Command("sh", "-euc", script)
		c.Dir, c.Env = dir, append(os.Environ(), "TOKEN=open-sesame")
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("this script failed:\n%s\n%v\n%s", script, err, out)
		}
		return string(out)
	}
	sh(certificates)
	for _, purpose := range []string{"sslserver", "sslclient"} { // Python checks so since 3.13 (python/cpython#107361)
		sh("openssl verify -x509_strict -CAfile ca.pem -purpose " + purpose + " n1.pem")
	}
	file := func(name string) string { return filepath.Join(dir, name) }
	nodes := secureCluster(t, 2, file("ca.pem"), []string{"--tls-cert", file("n1.pem"), "--tls-key", file("n1-key.pem"), "--tls-ca", file("ca.pem"), "--token", "open-sesame"})
	for _, m := range nodes { // the follower must use its certificate to forward the write to the leader
		curl := "curl -sS " + strings.Replace(strings.TrimSpace(ask), "127.0.0.1:8000", m.address, 1)
		if out := sh(curl + " -X PUT -d hello -w %{http_code}"); !strings.HasSuffix(out, "200") {
			t.Errorf("PUT with the documented command got the reply %s, want status 200", out)
		}
		if out := sh(curl); out != "hello" {
			t.Errorf("GET with the documented command returned %s, want hello", out)
		}
	}
}

// The test follows OPERATIONS.md. The restart at the end makes the commands connect again.
func TestTheCAIsReplacedWhileALockAndAWatchRun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	old, next := testca.New(t, time.Hour), testca.New(t, time.Hour)
	trusted, flags := old.File("ca"), issue(t, old)
	issue(t, next)
	n := secureCluster(t, 1, trusted, flags)[0]

	holder := asClient(t, []*member{n}, "lock", "job", "--ttl", "5m", "--tls-ca", trusted, "--", "sh", "-c", "echo held; read end")
	job, err := holder.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	held := output(t, holder)
	watched := output(t, asClient(t, []*member{n}, "watch", "mark", "--tls-ca", trusted))
	if got := held() + " " + watched(); got != "held reset" {
		t.Fatalf("the commands have printed %q", got)
	}

	install := func(name string, from ...*testca.CA) {
		var pem []byte
		for _, ca := range from {
			pem = append(pem, read(t, ca.File(name))...)
		}
		if err := errors.Join(os.WriteFile(old.File(name), pem, 0o600), n.cmd.Process.Signal(syscall.SIGHUP)); err != nil {
			t.Fatal(err)
		}
	}
	install("ca", old, next)
	install("node", next)
	install("node-key", next)
	n.ca = next.File("ca")
	n.awaitReady()
	install("ca", next)

	n.stop()
	n = launch(t, n.address, n.data, flags...)
	n.ca = trusted
	n.awaitReady()
	n.put("mark", "done")

	fmt.Fprintln(job)
	if said := held(); said != "" || holder.Wait() != nil {
		t.Fatalf("raftd lock has ended with %v, and has printed %q", holder.ProcessState, said)
	}
	for line := watched(); line != "put mark done"; line = watched() {
		if line == "" {
			t.Fatal("raftd watch has ended")
		}
	}
}

func TestACommandRefusesACertificateOfAnotherHost(t *testing.T) {
	t.Parallel()
	ca := testca.New(t, time.Hour)
	n := secureCluster(t, 1, ca.File("ca"), issue(t, ca))[0]

	watched := output(t, asClient(t, nil, "watch", "k", "--tls-ca", n.ca, "--nodes", strings.Replace(n.address, "127.0.0.1", "localhost", 1)))
	if said := watched(); !strings.Contains(said, "wanted to match localhost") {
		t.Errorf("raftd watch has printed %q", said)
	}
}

func TestACommandTakesANewCAWhileItsKeyIsMissing(t *testing.T) {
	old, next := testca.New(t, time.Hour), testca.New(t, time.Hour)
	old.Issue(t, "client", nil)
	files := remote{ca: old.File("ca"), cert: old.File("client"), key: old.File("client-key")}
	current, err := files.reloadingTLS()
	if err != nil {
		t.Fatal(err)
	}

	os.Remove(files.key)
	os.Rename(next.File("ca"), files.ca)
	config := current()
	if !config.RootCAs.Equal(next.Pool) || len(config.Certificates) != 1 {
		t.Error("the command must trust only the new CA, and keep its certificate")
	}
}
