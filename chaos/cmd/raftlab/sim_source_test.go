package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"raftlab/chaos/internal/commands/simcmd"
	"raftlab/internal/testenv"
)

func TestTheSimulatorRunsTheWorkingTreeOfAClone(t *testing.T) {
	testenv.Long(t)
	goMod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}

	module, _, _ := strings.Cut(string(goMod), "\n")
	clone := t.TempDir()
	err = os.CopyFS(clone, fstest.MapFS{
		"go.mod":                    {Data: []byte("// A comment and Windows line ends.\r\n" + module + "\r\n")},
		"chaos/cmd/raftlab/main.go": {Data: []byte(`package main; import ("fmt"; "os"); func main() { fmt.Println("edited", os.Args[1:]); os.Exit(1) }`)},
	})
	if err != nil {
		t.Fatal(err)
	}

	t.Chdir(clone + "/chaos")
	simcmd.IsCurrent = false
	t.Cleanup(func() { simcmd.IsCurrent = true })

	for _, words := range []string{"sim --seeds=2", "campaign sim --seeds=2"} {
		var said bytes.Buffer
		code := run(strings.Fields(words), &said, &said)
		if code != 1 || said.String() != "edited ["+words+"]\n" {
			t.Errorf("%s has the exit code %d, and prints %q", words, code, said.String())
		}
	}
}
