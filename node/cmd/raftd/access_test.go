package main

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestBeyondLoopbackANodeNeedsATokenOrTheFlagOpen(t *testing.T) {
	for _, c := range []struct {
		ip, args string
		starts   bool
	}{
		{"127.0.1.1", "", true},
		{"::1", "", true},
		{"::", "", false},
		{"10.0.0.7", "", false},
		{"10.0.0.7", "--open=false", false},
		{"10.0.0.7", "--tls-cert c --tls-key k --tls-ca ca", false},
		{"10.0.0.7", "--open", true},
		{"10.0.0.7", "--token secret", true},
	} {
		o, err := parseOptions(append(strings.Fields(c.args), "--data", t.TempDir()), io.Discard)
		if err != nil {
			t.Fatal(err)
		}

		err = o.checkAccess(&net.TCPAddr{IP: net.ParseIP(c.ip)})
		if (err == nil) != c.starts || err != nil && !strings.Contains(err.Error(), "--open") {
			t.Errorf("at %s with %q, the error is %v; want a start: %t", c.ip, c.args, err, c.starts)
		}
	}
}

// awaitFailure fails the test unless the node ends with an error that has this reason.
func (m *member) awaitFailure(reason string) {
	m.t.Helper()
	deadline := time.AfterFunc(time.Minute, func() { m.cmd.Process.Kill() })
	defer deadline.Stop()

	err := m.cmd.Wait()
	if m.cmd.ProcessState.ExitCode() <= 0 || !strings.Contains(m.stderr.String(), reason) {
		m.t.Fatalf("%s has ended with %v, want an error with %q", m.address, err, reason)
	}
}

func TestDataThatHadATokenIsNotServedWithoutOne(t *testing.T) {
	m := start(t, "", t.TempDir(), "--token", "secret")
	m.ask(200, "PUT", "/k", "v", "Authorization", "Bearer secret")
	backup, restored := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	mustRun := func(args ...string) {
		out, err := command(t, args...)
		if err != nil {
			t.Fatalf("%s has failed with %v: %s", args[0], err, out)
		}
	}

	// A node that passes the check of its access ends too, because no profiles can be served at the port that it has taken itself.
	refuses := func(data string) {
		launch(t, m.address, data, "--pprof", m.address).awaitFailure("was previously served with a token")
	}

	mustRun("backup", "--from", m.address, "--out", backup, "--token", "secret")
	m.stop()

	refuses(m.data)

	mustRun("recover", "--data", m.data, "--advertise", m.address)
	refuses(m.data)

	mustRun("restore", "--in", backup, "--data", restored, "--advertise", m.address)
	refuses(restored)

	start(t, m.address, restored, "--open").expect("k", "v")
}

func TestANodeTakesItsTokenFileAndTLSFromTheVariablesOfTheCommands(t *testing.T) {
	t.Setenv("RAFTD_TOKEN_FILE", writeTokens(t, filepath.Join(t.TempDir(), "token"), "secret\n"))
	t.Setenv("RAFTD_TLS_CERT", "cert")
	t.Setenv("RAFTD_TLS_KEY", "key")
	t.Setenv("RAFTD_TLS_CA", "ca")

	o, err := parseOptions(nil, io.Discard)
	if err != nil || !o.hasToken() || o.tlsCert+o.tlsKey+o.tlsCA != "certkeyca" || len(o.warnings) > 0 {
		t.Errorf("the options are %+v, and the error is %v", o, err)
	}
}

func TestAVariableThatTheNodeCannotUseStopsItsStart(t *testing.T) {
	for _, c := range []struct{ variables, args, says string }{
		{"RAFTD_TOKEN=", "", "RAFTD_TOKEN is empty"},
		{"RAFTD_TOKEN_FILE=", "", "RAFTD_TOKEN_FILE is empty"},
		{"RAFTD_TOKEN=a RAFTD_TOKEN_FILE=b", "", "are mutually exclusive"},
		{"RAFTD_TOKEN=a", "--open", "remove --open"},
		{"RAFTD_OPEN=true", "--token a", "remove --open"},
		{"RAFTD_OPEN=yes", "", "must be true or false"},
		{"RAFTD_TLS_CA=ca", "", "RAFTD_TLS_CA"},
		{"RAFTD_RIGHTS_FILE=a", "", "use --rights-file"},
		{"RAFTD_JOIN=a:1", "", "use --join"},
		{"RAFTD_NODES=a:1", "", "add --join"},
	} {
		t.Run(c.variables, func(t *testing.T) {
			for variable := range strings.FieldsSeq(c.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}

			_, err := parseOptions(strings.Fields(c.args), io.Discard)
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("the error is %v, want %q", err, c.says)
			}
		})
	}
}

func TestANodeOnAllInterfacesWithoutATokenEndsAndCreatesNoFile(t *testing.T) {
	t.Parallel()
	address, data := freeAddress(t), filepath.Join(t.TempDir(), "new")
	_, port, _ := net.SplitHostPort(address)

	launch(t, ":"+port, data, "--advertise", address).awaitFailure("a non-loopback address")
	_, err := os.Stat(data)
	if err == nil {
		t.Error("the node has created its data directory")
	}
}
