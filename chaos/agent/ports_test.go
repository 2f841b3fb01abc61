//go:build linux && (amd64 || arm64)

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPortsAreThoseThatAcceptConnectionsFromOtherHosts(t *testing.T) {
	proc := t.TempDir()
	if err := os.Mkdir(filepath.Join(proc, "net"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, table := range map[string]string{
		"tcp": `  sl  local_address rem_address   st
   0: 0B00007F:A1B2 00000000:0000 0A
   1: 00000000:1F40 00000000:0000 0A
   2: 7F0012AC:1B59 00000000:0000 0A
   3: 020012AC:C000 030012AC:1F40 01
`, "tcp6": `   0: 00000000000000000000000000000000:1F40 00000000000000000000000000000000:0000 0A
   1: 00000000000000000000000001000000:0050 00000000000000000000000000000000:0000 0A
   2: 0000000000000000FFFF00000100007F:0051 00000000000000000000000000000000:0000 0A
   3: 00000000000000000000000000000000:18EB 00000000000000000000000000000000:0000 0A
`} {
		if err := os.WriteFile(filepath.Join(proc, "net", name), []byte(table), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var got strings.Builder
	if err := runPorts(proc, &got); err != nil || got.String() != "[6379,7001,8000]\n" {
		t.Errorf("agent ports printed %q (error %v), want each port once, without loopback and connections", &got, err)
	}
}
