package clients

import (
	"bufio"
	"fmt"
	"net"
	"path"
	"strings"
	"testing"

	"raftlab/harness/testenv"
)

// filledIn completes the templates for a protocol whose reply is a line: VALUE|ERROR. It also gives a refusal a minute.
var filledIn = map[string]*strings.Replacer{
	"library/client.go": strings.NewReplacer(
		`"io"`, `"bufio"; "net"; "strings"`, "25 * time.Millisecond", "time.Minute",
		"io.Closer", `net.Conn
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
	testenv.Slow(t)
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
			{"get", []string{"|"}, "failed <nil>"},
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
