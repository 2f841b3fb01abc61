package commandlines

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func store(t *testing.T) string {
	dir := t.TempDir()
	for name, text := range map[string]string{"main.go": "package main", "kv.yml": "peer: localhost:1"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestEachLocalAddressGetsTheNameOfItsNode(t *testing.T) {
	for line, want := range map[string]string{ // A is the node, and B and C are the others
		". -port 800A -peers localhost:800B,localhost:800C":                   "[-port 8002 -peers n3:8003,n1:8001] [8002]",
		"go run main.go --peers=a=127.0.0.1:91,b=127.0.0.1:92,c=127.0.0.1:93": "[--peers=a=n1:91,b=n2:92,c=n3:93] [92]",
		". -raft :700A -http :800A -join http://localhost:8001":               "[-raft n2:7002 -http n2:8002 -join http://n1:8001] [8002]",
		". localhost:800A localhost:800B localhost:800C":                      "[n2:8002 n3:8003 n1:8001] [8002]",
		". -raft :700A -http :800A -bootstrap localhost:7001":                 "[-raft n2:7002 -http n2:8002 -bootstrap n1:7001] [8002]",
		". -api :800A -listen=http://localhost:700A -advertise :700A":         "[-api n2:8002 -listen=http://0.0.0.0:7002 -advertise n2:7002] [8002]",
		"PORT=80 . -peers 'nB:80 nC:80'":                                      "[-peers n3:80 n1:80] [80]",
	} {
		var lines []string
		for _, order := range []string{"123", "231", "312"} {
			lines = append(lines, strings.NewReplacer("A", order[:1], "B", order[1:2], "C", order[2:]).Replace(line))
		}
		c, err := Read(store(t), lines)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(c.nodes[1].args, c.nodes[1].clientPorts()); got != want || c.Doubts != nil {
			t.Errorf("%s: n2 has %s, want %s; doubts: %q", line, got, want, c.Doubts)
		}
	}
}

func TestTheFileKeepsTextAsTextAndMountsWhatTheLineNames(t *testing.T) {
	c, err := Read(store(t), []string{`. -config=kv.yml -dir /tmp/kv -db /var/kv/raft.db -log /dev/stdout -prefix / -name 'a: $b #c'`})
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.ComposeFile(), c.Doubts)
	for _, want := range []string{`"a: $$b #c"`, `["/data","./kv.yml:/data/kv.yml:ro","/tmp/kv","/var/kv"]`, "read-only", "kv.yml contains loopback addresses"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s\nlacks %s", got, want)
		}
	}
}

func TestALineThatStartsNoPackageIsRefused(t *testing.T) {
	for _, line := range []string{"", "./bin/kv -id 1", ". -id $ID", ". -id 1 &", ". 'open", ". $(date)", ". <(date)"} {
		if _, err := Read(store(t), []string{line}); err == nil {
			t.Errorf("%q was accepted", line)
		}
	}
}
