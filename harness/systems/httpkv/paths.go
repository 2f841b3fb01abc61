package httpkv

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/theory/jsonpath"
)

// Paths says where the replies of a store have their data. Each field is a JSONPath (RFC 9535) without the leading "$.", such as
// "data.value", "items[0].value", "['last-index']", or "*" for the only field of an object. "." is the whole document.
//
// For a reply in plain text, a field is a regular expression between slashes, such as `/^term: (\d+)/`. It selects the first group of its
// first match, and ^ and $ match at each line.
type Paths struct {
	Value    string // in the reply to a get; by default, the body is the value
	ClientID string // in the reply to System.Register

	// These are in the status: see harness.Status. If Role is set, Term is required, and the lab reads only the fields that have a path.
	// A role may also be a word such as StateLeader, true for the leader, or a key of System.Roles.
	Role, Term, Commit, Applied, Hash, Snapshot, LastIndex, Vote string
	// NodeID and LeaderID take the place of Role: a node is the leader if its status has the same value at both, and otherwise a follower.
	NodeID, LeaderID string

	// Voter is for a harness.MemberTask whose reply lists all members. The path must select something only if the node is a voter. It
	// has the placeholders of Tasks, as in "members[?@.id=='{name}' && @.voter==true]".
	Voter string
}

// namedPath is a field of Paths, with the name that it has in errors.
type namedPath struct{ name, path string }

func (p Paths) hasRole() bool { return p.Role != "" || p.LeaderID != "" }

func (p Paths) ofStatus() []namedPath {
	return append([]namedPath{{"role", p.Role}, {"node-id", p.NodeID}, {"leader-id", p.LeaderID}, {"term", p.Term}}, p.optional()...)
}

// optional returns the paths in a status that enable further checks.
func (p Paths) optional() []namedPath {
	return []namedPath{
		{"commit", p.Commit}, {"applied", p.Applied}, {"hash", p.Hash}, {"snapshot", p.Snapshot}, {"last-index", p.LastIndex}, {"vote", p.Vote},
	}
}

func isExpression(path string) bool {
	return len(path) > 2 && strings.HasPrefix(path, "/") && strings.HasSuffix(path, "/")
}

func parseExpression(path string) (*regexp.Regexp, error) {
	expression, err := regexp.Compile("(?m)" + path[1:len(path)-1])
	if err != nil {
		return nil, fmt.Errorf("%s is not a regular expression: %s", path, strings.Replace(err.Error(), "(?m)", "", 1))
	}
	return expression, nil
}

// groupAdvice returns what to change in a regular expression without a group, and an empty string for any other path.
func groupAdvice(path string) string {
	if !isExpression(path) {
		return ""
	}
	expression, err := parseExpression(path)
	if err != nil || expression.NumSubexp() > 0 {
		return ""
	}
	return path + " has no group, so it selects its whole match; put parentheses around the part to select"
}

func checkPath(path string) (err error) {
	if isExpression(path) {
		_, err = parseExpression(path)
	} else {
		_, err = parsePath(path)
	}
	return err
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
		return nil, fmt.Errorf("%q is not a path such as data.value, items[0] or ['last-index'], or a /regular expression/: in %s: %w", path, query, err)
	}
	return parsed, nil
}

// document is the body of a reply. If it is no JSON, only a regular expression selects something in it.
type document struct {
	body   []byte
	isJSON bool
	root   any
}

func parseDocument(body []byte) *document {
	d := document{body: body, isJSON: json.Valid(body)}
	if !d.isJSON {
		return &d
	}

	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber() // a float would round a large index
	_ = decoder.Decode(&d.root)
	return &d
}

func (d *document) selected(path string) []any {
	if isExpression(path) {
		return d.matched(path)
	}

	parsed, err := parsePath(path)
	if !d.isJSON || err != nil { // Validate reports the error
		return nil
	}
	return parsed.Select(d.root)
}

// matched returns the first group of a regular expression, or without one, all that it matches.
func (d *document) matched(path string) []any {
	expression, err := parseExpression(path)
	if err != nil { // Validate reports the error
		return nil
	}
	groups := expression.FindSubmatch(bytes.ReplaceAll(d.body, []byte("\r\n"), []byte("\n")))
	if groups == nil {
		return nil
	}
	return []any{string(groups[min(1, len(groups)-1)])}
}

func (d *document) number(path string) (_ int64, isValid bool) {
	text, _ := d.text(path)
	number, err := strconv.ParseInt(text, 10, 64)
	return number, err == nil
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

// shortPath turns $['a']['b'] into a.b.
func shortPath(normalized string) string {
	return strings.TrimLeft(simpleName.ReplaceAllString(normalized, ".$1"), "$.")
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

// paths returns the paths of all strings, numbers and truth values, the shallowest first. It leaves out lists, which may describe other nodes.
func (d *document) paths() []string {
	var paths []string
	for _, found := range descendants.SelectLocated(d.root) {
		path := shortPath(found.Path.String())
		if _, isScalar := d.text(path); isScalar && !listIndex.MatchString(path) {
			paths = append(paths, path)
		}
	}

	depth := func(path string) int { return strings.Count(path, ".") }
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(depth(a)-depth(b), strings.Compare(a, b)) })
	return paths
}

// pathTo returns the first path, in alphabetical order, at which the document has this string. It is empty if there is none.
func (d *document) pathTo(value string) string {
	if !d.isJSON {
		return ""
	}
	if d.root == value {
		return "."
	}

	var paths []string
	for _, found := range descendants.SelectLocated(d.root) {
		if found.Node == value {
			paths = append(paths, shortPath(found.Path.String()))
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return slices.Min(paths)
}
