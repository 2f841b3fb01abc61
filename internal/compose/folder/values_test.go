package folder

import (
	"encoding/json"
	"os/exec"
	"slices"
	"testing"

	"raftlab/internal/text/mask"
)

func TestAValueReachesACommandAsText(t *testing.T) {
	t.Parallel()
	const value = "a$b 'c' \"d\" `echo e` $(echo f); \\g"
	const dotEnv = `WORD="a\$b 'c' \"d\" ` + "`echo e`" + ` \$(echo f); \\g"` + "\nFLAGS='-x  -y'\nEMPTY=\n"

	for _, c := range []struct {
		command any
		want    string
	}{
		{`printf %s "$WORD"`, value},
		{`printf %s '<$WORD>'`, "<" + value + ">"},
		{`printf %s "'${WORD}'"`, "'" + value + "'"},
		{`printf %s "$(printf %s '$WORD')"`, value},
		{`A=$WORD; printf %s "$$A"`, value},
		{`printf %s "${WORD:?set it}${EMPTY:-x}${ABSENT_4711:-$WORD}"`, value + "x" + value},
		{`printf '<%s>' $FLAGS`, "<-x><-y>"},
		{`printf %s "$$WORD"`, "of the container"},
		{`sh -c 'printf %s "$WORD"'`, value},
		{"cat <<END\n$WORD\nEND", value + "\n"},
		{"cat <<'END'\n$1 \\ `x` $WORD\n\\\nlast\nEND\nprintf %s '$WORD'", "$1 \\ `x` " + value + "\n\\\nlast\n" + value},
		{"cat <<-\"END\"\n\t$1\n\t$WORD $2\n\tEND", "$1\n" + value + " $2\n"},
		{[]string{"printf", "%s", "$WORD"}, value},
		{[]string{"env", "sh", "-e", "-c", `printf %s "$WORD"`}, value},
	} {
		written, _ := json.Marshal(c.command) // JSON is YAML
		for _, field := range []string{"load", "client: c, commands"} {
			f, err := open(t, map[string]string{".env": dotEnv, "compose.yaml": "x-raftlab: {" + field + ": {db: " + string(written) + "}}"})
			if err != nil {
				t.Fatalf("%s: %v", written, err)
			}

			args := slices.Concat(f.Load["db"], f.Commands["db"])
			command := exec.CommandContext(t.Context(), args[0], args[1:]...)
			command.Env = append(command.Environ(), "WORD=of the container")
			got, err := command.CombinedOutput()
			if err != nil || string(got) != c.want {
				t.Errorf("%s in %s runs as %q, and prints %q (%v), want %q", written, field, args, got, err, c.want)
			}
		}
	}
}

func TestAHeaderWithAPlaceholderKeepsItsSecret(t *testing.T) {
	maskHeader("X-Auth-Token", "made-up-0042-{client}")
	if got := mask.Text("made-up-0042-17"); got != "************-17" {
		t.Errorf("got %s", got)
	}
}
