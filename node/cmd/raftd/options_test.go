package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// For compatibility with PyRaft, all nodes on a machine can use the same --snapshot directory. The name of the default data
// directory must therefore contain the address of the node.
func TestTheDefaultDataDirectoryIsBelowTheSnapshotDirectory(t *testing.T) {
	for want, args := range map[string][]string{
		"raftd-data/127.0.0.1-8000":      nil,
		"kept/raftd-data/127.0.0.1-8001": {"--host", "127.0.0.1", "--port", "8001", "--join", "127.0.0.1:8000", "--snapshot", "./kept/"},
		"raftd-data/localhost-8000":      {"--host", "localhost", "--snapshot", "./"},
		"raftd-data/--1-8000":            {"--host", "[::1]"},
		"mine":                           {"--data", "mine"},
	} {
		o, err := parseOptions(args, io.Discard)
		if err != nil || o.data != want {
			t.Errorf("with the flags %v, the data directory is %q (error %v), want %q", args, o.data, err, want)
		}
	}
}

func TestATokenWithFewerRightsNeedsTheMainTokenAndMustDiffer(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("lesser\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"--app-token-file", "--read-token-file"} {
		for main, says := range map[string]string{"--log=text": "require --token-file", "--token=lesser": "tokens must differ"} {
			if _, err := parseOptions([]string{flag, file, main}, io.Discard); err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("%s with %s gives the error %v, want %q", flag, main, err, says)
			}
		}
	}
	o, err := parseOptions([]string{"--read-token-file", file, "--token=all"}, io.Discard)
	app, read := o.tokenSources.lists[1].tokens, o.tokenSources.lists[2].tokens
	if err != nil || !slices.Equal(read, []string{"lesser"}) || app != nil {
		t.Errorf("got the read tokens %q, the app tokens %q and the error %v, want only the first", read, app, err)
	}
}

func TestTheErrorAboutEqualTokensNamesTheirTwoSources(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("same\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(tokenVariable, "same")
	for want, args := range map[string][]string{
		"environment variable RAFTD_TOKEN and --app-token-file": {"--app-token-file", file},
		"--token and --app-token-file":                          {"--token=same", "--app-token-file", file},
		"--token-file and --read-token-file":                    {"--token-file", file, "--read-token-file", file},
		"--app-token-file and --read-token-file":                {"--token=all", "--app-token-file", file, "--read-token-file", file},
	} {
		if _, err := parseOptions(args, io.Discard); err == nil || !strings.HasPrefix(err.Error(), want+" have the same token") {
			t.Errorf("%v gives the error %v, want one about %s", args, err, want)
		}
	}
}

func TestTheImageReplacesOnlyDefaultsThatCannotWorkInAContainer(t *testing.T) {
	t.Setenv(volumeVariable, "/data")
	t.Chdir("/")
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}

	for line, want := range map[string]string{
		"--join n1:8000":                     ":8000 HOST:8000 /data",
		"--log json":                         ":8000 HOST:8000 /data",
		"--join n1:8000 --advertise n6:8000": ":8000 n6:8000 /data",
		"--join n1:8000 --port 9 --data /d":  ":9 HOST:9 /d",
		"--join n1:8000 --host n6":           "n6:8000 n6:8000 /data",
		"--join localhost:8000 --port 9":     "127.0.0.1:9 127.0.0.1:9 /data",
		"--data /d":                          "127.0.0.1:8000 127.0.0.1:8000 /d",
		"--snapshot /d":                      "127.0.0.1:8000 127.0.0.1:8000 /d/raftd-data/127.0.0.1-8000",
	} {
		o, err := parseOptions(strings.Fields(line), io.Discard)
		got := strings.Join([]string{o.listen, o.advertise, o.data}, " ")
		if err != nil || got != strings.ReplaceAll(want, "HOST", strings.ToLower(host)) {
			t.Errorf("%s gives %q and the error %v, want %q", line, got, err, want)
		}
	}
}

// Kubernetes expands $(NAME) only if the container has such a variable.
func TestAnOpenPodAllowsTheNamesOfItsServices(t *testing.T) {
	manifests := string(read(t, "../../deploy/kubernetes/raftd.yaml")) + string(read(t, "../../deploy/kubernetes-open/kustomization.yaml"))
	for name, value := range map[string]string{"POD": "raftd-1", "NAMESPACE": "shop"} {
		if strings.Contains(manifests, "{name: "+name+", valueFrom:") {
			manifests = strings.ReplaceAll(manifests, "$("+name+")", value)
		}
	}

	o, err := parseOptions(regexp.MustCompile(`--allow-host=[^"]+`).FindAllString(manifests, -1), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"raftd", "raftd-nodes", "raftd-1.raftd-nodes"} {
		for _, domain := range []string{".shop", ".shop.svc", ".shop.svc.cluster.local"} {
			if !slices.Contains(o.hosts, name+domain) {
				t.Errorf("--allow-host lacks %s", name+domain)
			}
		}
	}
}

// Kubernetes gives each pod these variables for each Service in its namespace.
func TestTheVariablesOfThirtyServicesDoNotStopANode(t *testing.T) {
	services := []string{"RAFTD", "RAFTD_NODES"}
	for i := range 28 {
		services = append(services, fmt.Sprint("RAFTD_", i))
	}
	for _, service := range services {
		t.Setenv(service+"_SERVICE_HOST", "10.96.0.7")
		t.Setenv(service+"_SERVICE_PORT", "8000")
		t.Setenv(service+"_PORT", "tcp://10.96.0.7:8000")
		t.Setenv(service+"_PORT_8000_TCP_PORT", "8000")
	}

	o, err := parseOptions(nil, io.Discard)
	if err != nil || len(o.warnings) > 0 {
		t.Errorf("got the error %v and the warnings %q", err, o.warnings)
	}
}
