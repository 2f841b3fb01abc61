package logs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAStructuredExitIsKnownByItsMessageAndItsError(t *testing.T) {
	fields := strings.Repeat(`"one field":"of many",`, 30)
	for _, format := range []string{
		`{"level":"fatal","timestamp":"2000-01-01T00:00:01Z","caller":"server/main.go:43","msg":"Failed to create Raft node","error":%q}`,
		`{"@level":"error",` + fields + `"@message":"Failed to create Raft node","err":%q}`,
		`{"level":"fatal","msg":"Failed to create Raft node","error":%q,` + fields + `"last":1}`,
		`time=2000-01-01T00:00:01Z level=fatal source=main.go:43 component=raft msg="Failed to create Raft node" err=%q node=n1`,
	} {
		exit := ExitOf("n1", "started\n"+fmt.Sprintf(format, "checksum mismatch at offset 7")+"\n")
		if want := "Failed to create Raft node checksum mismatch at offset"; exit.Kind() != want {
			t.Errorf("got the kind %q from %s", exit.Kind(), exit.Line)
		}
		if shown := Readable(exit.Line); !strings.HasSuffix(shown, "Failed to create Raft node: checksum mismatch at offset 7") {
			t.Errorf("the user reads %q", shown)
		}
	}
}

func TestAFieldInASentenceIsNoStructure(t *testing.T) {
	const line = "cannot decode msg=7 from the leader"
	if got := messageOf(line); got != line {
		t.Errorf("got %q", got)
	}
}

func TestAnExitKeepsTheKindOfEarlierReleases(t *testing.T) {
	exit := Exit{Node: "n1", Line: `{"level":"fatal","timestamp":"2000-01-01T00:00:01.000Z","caller":"server/main.go:43","msg":"Failed to create Raft node"}`}
	if !slices.Contains(exit.FormerKinds(), "level fatal timestamp caller server main go msg Failed to create Raft") {
		t.Errorf("got %q", exit.FormerKinds())
	}
}

func TestALastLineThatOtherNodesSurviveIsNoReason(t *testing.T) {
	logs := map[string]string{"n1": "voted for n2\n", "n2": "voted for n2\nthe snapshot is older than the log\n", "n3": "ERROR retry\nERROR retry\n"}
	for line, want := range map[string]bool{"voted for n2": true, "the snapshot is older than the log": false, "ERROR retry": false} {
		if got := WithRoutine([]Exit{{Line: line}}, []string{line}, logs)[0].Routine; got != want {
			t.Errorf("%q is routine: %t", line, got)
		}
	}
}
