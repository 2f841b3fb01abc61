package httpkv

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/theory/jsonpath"
)

// Paths says where the replies of a store have their data. Each field is a JSONPath (RFC 9535) without the leading "$.", such as
// "data.value", "items[0].value", "['last-index']", or "*" for the only field of an object. "." is the whole document.
type Paths struct {
	Value string // in the reply to a get; by default, the body is the value

	// These are in the status: see harness.Status. If Role is set, Term is required, and the lab reads only the fields that have a path.
	// A role may also be a word such as StateLeader, true for the leader, or a key of System.Roles.
	Role, Term, Commit, Applied, Hash, Snapshot, LastIndex, Vote string

	// Voter is for a harness.MemberTask whose reply lists all members. The path must select something only if the node is a voter. It
	// has the placeholders of Tasks, as in "members[?@.id=='{name}' && @.voter==true]".
	Voter string
}

// namedPath is a field of Paths, with the name that it has in errors.
type namedPath struct{ name, path string }

func (p Paths) ofStatus() []namedPath {
	return []namedPath{
		{"role", p.Role}, {"term", p.Term}, {"commit", p.Commit}, {"applied", p.Applied}, {"hash", p.Hash},
		{"snapshot", p.Snapshot}, {"last-index", p.LastIndex}, {"vote", p.Vote},
	}
}

func parsePath(path string) (*jsonpath.Path, error) {
	query := "$." + path
	if path == "." {
		query = "$"
	} else if strings.HasPrefix(path, "[") {
		query = "$" + path
	}

	parsed, err := jsonpath.Parse(query)
	if err != nil {
		return nil, fmt.Errorf("%q is not a path such as data.value, items[0] or ['last-index']: in %s: %w", path, query, err)
	}
	return parsed, nil
}

// document is a reply in JSON.
type document struct{ root any }

// parseDocument returns a document in which no path selects anything if the body is no JSON.
func parseDocument(body []byte) *document {
	if !json.Valid(body) {
		return nil
	}

	var d document
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber() // a float would round a large index
	_ = decoder.Decode(&d.root)
	return &d
}

func (d *document) selected(path string) []any {
	parsed, err := parsePath(path)
	if d == nil || err != nil { // Validate reports the error
		return nil
	}
	return parsed.Select(d.root)
}

// text returns what the path selects, if that is one string, number or truth value. For null, the text is empty.
func (d *document) text(path string) (_ string, exists bool) {
	selected := d.selected(path)
	if len(selected) != 1 {
		return "", false
	}

	switch value := selected[0].(type) {
	case nil:
		return "", true
	case string, json.Number, bool:
		return fmt.Sprint(value), true
	}
	return "", false
}

var (
	descendants = jsonpath.MustParse("$..*")
	simpleName  = regexp.MustCompile(`\['([A-Za-z_]\w*)'\]`)
)

// pathTo returns the first path, in alphabetical order, at which the document has this string. It is empty if there is none.
func (d *document) pathTo(value string) string {
	if d == nil {
		return ""
	}
	if d.root == value {
		return "."
	}

	var paths []string
	for _, found := range descendants.SelectLocated(d.root) {
		if found.Node == value {
			paths = append(paths, strings.TrimLeft(simpleName.ReplaceAllString(found.Path.String(), ".$1"), "$."))
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return slices.Min(paths)
}
