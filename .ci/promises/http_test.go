package promises

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// node/API.md has an example for each route, with the status of the reply. A test of package server makes sure of that.
var example = regexp.MustCompile(`(?m)^curl (.*?) +# (\d{3})$`)

// The test runs the examples of the previous release with nodes of both releases.
func TestEveryRouteAndFieldOfTheHTTPAPIStillExists(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile(path(previous, "source", "node", "API.md"))
	if err != nil {
		t.Fatal(err)
	}
	examples := example.FindAllStringSubmatch(string(page), -1)
	if len(examples) < 30 {
		t.Fatalf("only %d examples were found in the API.md of the previous release", len(examples))
	}
	replies := map[string][]map[string]bool{}
	var both sync.WaitGroup
	var mutex sync.Mutex
	clusters := map[string]*cluster{}
	for _, release := range []string{previous, today} {
		c := newCluster(t, t.TempDir(), randomSubnet(), 4)
		clusters[release] = c
		c.start(release)
		both.Go(func() {
			r := c.examples(release, examples)
			mutex.Lock()
			defer mutex.Unlock()
			replies[release] = r
		})
	}
	both.Wait()
	for i, e := range examples {
		if isStream(e[1]) && replies[today][i] != nil {
			clusters[today].awaitParts(e[1], replies[previous][i], replies[today][i])
		}
		for _, field := range slices.Sorted(maps.Keys(replies[previous][i])) {
			if reply := replies[today][i]; reply != nil && !reply[field] {
				t.Errorf("curl %s: the reply of the previous release has %s, and today's reply has not: keep it, beside what replaces it", e[1], field)
			}
		}
	}
}

// examples runs the examples in the order of the page, and returns the parts of each reply. Each GET goes to all nodes, because
// some fields exist only on the leader.
func (c *cluster) examples(release string, examples [][]string) (replies []map[string]bool) {
	all := []string{"localhost:8000", "localhost:8001", "127.0.0.1:8001", "127.0.0.1:8003"}
	for _, e := range examples {
		c.deposeLastNode()
		parts := map[string]bool{}
		addresses := strings.NewReplacer(all[0], c.addresses[0], all[1], c.addresses[1], all[2], c.addresses[1], all[3], c.addresses[3])
		if status := c.curl(addresses.Replace(e[1]), parts); status != e[2] {
			c.t.Errorf("curl %s: the nodes of the release %q reply %s, and the API.md of the previous release promises %s: keep the route, beside what replaces it", e[1], release, status, e[2])
			replies = append(replies, nil)
			continue
		}
		if !strings.Contains(e[1], "-X") {
			for _, address := range c.addresses[:3] {
				c.curl(strings.NewReplacer(all[0], address, all[1], address).Replace(e[1]), parts)
			}
		}
		replies = append(replies, parts)
	}
	return replies
}

// deposeLastNode moves the leadership to one of the first three nodes. The examples ask only these for the fields of a leader, and they
// remove the last node, whose successor no reply can name yet.
func (c *cluster) deposeLastNode() {
	last := len(c.addresses) - 1
	leads := func() bool {
		var status struct{ Role string }
		r, err := c.ask(last, http.MethodGet, "/__pyraft/status", nil, nil)
		return err == nil && json.Unmarshal(r.Body, &status) == nil && status.Role == "leader"
	}

	for deadline := time.Now().Add(time.Minute); leads() && time.Now().Before(deadline); {
		c.curl("-X POST "+c.addresses[last]+"/__pyraft/leader", map[string]bool{})
	}
}

// isStream reports whether an example has the flag that marks a reply without an end.
func isStream(arguments string) bool { return strings.HasPrefix(arguments, "-N ") }

// awaitParts reads a stream again until it has shown the wanted parts. A stream has only the events of the time in which it is open, and on
// a busy machine the nodes of the other release may have had an election. So the leadership moves meanwhile.
func (c *cluster) awaitParts(arguments string, wanted, parts map[string]bool) {
	isComplete := func() bool {
		return !slices.ContainsFunc(slices.Collect(maps.Keys(wanted)), func(part string) bool { return !parts[part] })
	}
	if isComplete() {
		return
	}

	var transfers sync.WaitGroup
	defer transfers.Wait()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	transfers.Go(func() {
		for ctx.Err() == nil {
			c.curl("-X POST "+c.addresses[0]+"/__pyraft/leader", map[string]bool{})
		}
	})

	addresses := strings.NewReplacer("localhost:8000", c.addresses[0], "localhost:8001", c.addresses[1])
	for ctx.Err() == nil && !isComplete() {
		c.curl(addresses.Replace(arguments), parts)
	}
}

var metric = regexp.MustCompile(`(?m)^# TYPE (\w+ \w+)`)

// curl runs an example, and adds what programs can find in the reply: headers, fields of JSON, error codes, and names of metrics.
func (c *cluster) curl(arguments string, parts map[string]bool) (status string) {
	limit := "20"
	if isStream(arguments) {
		limit = "0.7"
	}
	dir := c.t.TempDir()
	command := exec.CommandContext(c.t.Context(), "sh", "-c", "curl -sS -D headers -o body -w '%{http_code}' --max-time "+limit+" "+arguments)
	command.Dir = dir
	out, _ := command.Output() // curl fails when --max-time ends a stream, but it still prints the status
	headers, _ := os.ReadFile(filepath.Join(dir, "headers"))
	for line := range strings.Lines(string(headers)) {
		if name, _, found := strings.Cut(line, ":"); found {
			parts["the header "+name] = true
		}
	}
	body, _ := os.ReadFile(filepath.Join(dir, "body"))
	for _, m := range metric.FindAllStringSubmatch(string(body), -1) {
		parts["the metric "+m[1]] = true
	}
	for line := range strings.Lines(string(body)) {
		addJSON(parts, []byte(strings.TrimPrefix(line, "data: ")))
	}
	return string(out)
}

func addJSON(parts map[string]bool, text []byte) {
	var value any
	if json.Unmarshal(text, &value) != nil {
		return
	}
	for _, field := range fields("", value) {
		parts["the field "+field] = true
	}
	if object, ok := value.(map[string]any); ok {
		if code, ok := object["error"].(string); ok {
			parts["the error "+code] = true
		}
	}
}

// fields returns the paths and types of all fields in a JSON value, such as "peers[].match (number)".
func fields(path string, value any) (all []string) {
	kind := ""
	switch v := value.(type) {
	case map[string]any:
		for name, inner := range v {
			all = append(all, fields(strings.TrimPrefix(path+"."+name, "."), inner)...)
		}
		kind = "object"
	case []any:
		for _, inner := range v {
			all = append(all, fields(path+"[]", inner)...)
		}
		kind = "list"
	case string:
		kind = "text"
	case float64:
		kind = "number"
	case bool:
		kind = "true or false"
	default:
		return nil // null says nothing about the type
	}
	if path == "" {
		return all
	}
	return append(all, path+" ("+kind+")")
}
