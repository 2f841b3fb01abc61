package clients

import (
	"bufio"
	"fmt"
	"net"
	"path"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// filledIn completes the templates for a protocol whose reply is a line: VALUE|ERROR. It also gives a refusal a minute.
var filledIn = map[string]*strings.Replacer{
	"library/client.go": strings.NewReplacer(
		`"log"`, `"log"; "bufio"; "net"`, "25 * time.Millisecond", "time.Minute",
		"`^redis: nil`", "`ErrNoKey|no such key`", "`^(MOVED|READONLY) `", "`ErrWrongLeader|not the leader`",
		"interface{ Close() error }", `net.Conn
			func ask(c connection) (string, error) {
				c.Write([]byte("\n"))
				line, err := bufio.NewReader(c).ReadString('\n')
				value, text, _ := strings.Cut(strings.TrimSpace(line), "|")
				return value, errorOf(err, text)
			}`,
		`nil, errors.New("fill in the function connect of the client")`, `net.Dial("tcp", endpoint)`,
		`"", errorOf(nil, "fill in the function get of the client")`, "ask(c)",
		`return errorOf(nil, "fill in the function put of the client")`, "_, err := ask(c); return err"),
	"library/client.py": strings.NewReplacer(
		"import json", "import json, socket", "0.025", "60",
		"NO_KEY = r''", "NO_KEY = r'ErrNoKey|no such key'", "^(Moved|ReadOnly)Error|: MOVED ", "ErrWrongLeader|not the leader",
		`raise NotImplementedError("fill in the function connect of the client")`, "return socket.create_connection((host, port))",
		`raise NotImplementedError("fill in the function get of the client")`, `connection.send(b"\n")
    value, text = connection.makefile().readline().strip().split("|")
    if text: raise RuntimeError(text)
    return value`,
		`raise NotImplementedError("fill in the function put of the client")`, "get(connection, key, timeout)"),
}

// lineServer gives its replies to one connection at a time, and then hangs up.
func lineServer(t *testing.T, replies ...string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			for requests := bufio.NewScanner(conn); requests.Scan() && len(replies) > 0; replies = replies[1:] {
				fmt.Fprintln(conn, replies[0])
			}
			conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestTheTemplatesForALibraryFindTheLeaderAndReportOnlyCertainOutcomes(t *testing.T) {
	testenv.Long(t)
	for file, edits := range filledIn {
		source, err := Files.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		ask := startTemplate(t, path.Base(file), edits.Replace(string(source)))

		for session, c := range []struct {
			function string
			replies  []string // of n1, each to one operation; n2 leads
			want     string   // the last outcome and value
		}{
			{"get", []string{"v|"}, "ok v"},
			{"get", []string{"|ErrNoKey"}, "ok <nil>"},
			{"get", []string{"|"}, "ok "},
			{"get", []string{"|key not found"}, "unknown <nil>"},
			{"put", []string{"|no leader"}, "unknown <nil>"},
			{"get", []string{"|ErrRetry"}, "unknown <nil>"},
			{"get", []string{"|ErrWrongLeader"}, "ok at-leader"},
			{"put", []string{"|not the leader"}, "ok <nil>"},
			{"put", []string{"|not the leader: leadership lost"}, "unknown <nil>"},
			{"put", []string{"|", "|not the leader"}, "unknown <nil>"}, // a deposed leader may have the write
			{"put", []string{"|", "|busy", "|not the leader"}, "unknown <nil>"},
			{"get", []string{"|code = NotFound, StatusCode.NOT_FOUND: leader not found"}, "unknown <nil>"},
			{"put", nil, "unknown <nil>"},
			{"cas", nil, "failed <nil>"},
		} {
			nodes := object{"n1": lineServer(t, c.replies...), "n2": lineServer(t, "at-leader|")}
			var got object
			for range max(1, len(c.replies)) {
				got = ask(object{"id": 1, "session": session, "function": c.function, "key": "k", "value": "v", "timeout": 60,
					"endpoint": nodes["n1"], "endpoints": nodes})
			}
			if fmt.Sprint(got["outcome"], " ", got["value"]) != c.want {
				t.Errorf("%s: %s with the replies %q: got %v, want %s", file, c.function, c.replies, got, c.want)
			}
		}
	}
}

// optional completes the other functions too. The value of a reply is the role, or what a cas has found.
var optional = map[string]*strings.Replacer{
	"library/client.go": strings.NewReplacer(
		"return nil, errNoFunction", `role, err := ask(c); return map[string]any{"role": role, "term": 7}, err`,
		"return false, errNoFunction", "found, err := ask(c); return found == op.Expect, err",
		"return errNoFunction", "return put(ctx, c, op)"),
	"library/client.py": strings.NewReplacer("# The rest fits most stores.", `
def status(c, timeout): return {"role": get(c, "", timeout), "term": 7}
def cas(c, key, expect, value, timeout): return get(c, key, timeout) == expect
def command(c, name, other, timeout): get(c, other, timeout)
delete = get`),
}

func TestTheTemplatesForALibraryHaveAPlaceForEachOptionalFunction(t *testing.T) {
	testenv.Long(t)
	for file, edits := range optional {
		source, err := Files.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		ask := startTemplate(t, path.Base(file), edits.Replace(filledIn[file].Replace(string(source))))

		for session, c := range []struct{ function, reply, want string }{
			{"status", "Follower|", "ok map[role:follower term:7] false"},
			{"status", "|not the leader", "failed <nil> false"}, // n2 must not answer for n1
			{"command", "|", "ok <nil> false"},
			{"command", "|not the leader", "failed <nil> false"},
			{"command", "|code = NotFound, StatusCode.NOT_FOUND", "unknown <nil> false"},
			{"delete", "|no such key", "ok <nil> false"},
			{"cas", "other|", "ok <nil> false"},
			{"cas", "|not the leader", "ok <nil> true"},
			{"enqueue", "|", "failed <nil> false"},
		} {
			nodes := object{"n1": lineServer(t, c.reply), "n2": lineServer(t, "old|")}
			got := ask(object{"id": 1, "session": session, "function": c.function, "key": "k", "value": "v", "expect": "old",
				"timeout": 60, "endpoint": nodes["n1"], "endpoints": nodes})
			if fmt.Sprint(got["outcome"], " ", got["value"], " ", got["swapped"] == true) != c.want {
				t.Errorf("%s: %s with the reply %q: got %v, want %s", file, c.function, c.reply, got, c.want)
			}
		}
	}
}
