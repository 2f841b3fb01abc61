package calls

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/sorted"
)

// These are the functions of the workload trees. Each has a TreeRequest as its input, and a TreeReply as its output.
const (
	Update     = "update"
	Query      = "query" // a linearizable read
	QueryStale = "query-stale"
)

// Action is what one step of a TreeRequest does. node/API.md describes each.
type Action string

const (
	Get    Action = "get"
	List   Action = "list"   // all keys with a prefix
	Level  Action = "level"  // a list with the delimiter /
	Count  Action = "count"  // the number of keys with a prefix
	Backup Action = "backup" // only its index is judged

	Put          Action = "put"
	Add          Action = "add"
	Delete       Action = "delete"
	DeletePrefix Action = "delete_prefix"
	RenewKey     Action = "renew"
)

// TreeRequest is a transaction on the keys of one tree, whose names lack the prefix of the tree. The client chooses the route.
type TreeRequest struct {
	If   []Condition `json:"if,omitempty"`
	Then []Step      `json:"then,omitempty"`
	Else []Step      `json:"else,omitempty"`
	// After is an index that a reply had before the call: the min_index of a read, or the Idempotency-Since of an update.
	After Number `json:"after,omitempty"`
}

// ParseTreeRequest reads an input. A read without an input lists the whole tree.
func ParseTreeRequest(text string) (TreeRequest, error) {
	if text == "" {
		return TreeRequest{Then: []Step{{Do: List}}}, nil
	}
	return Parse[TreeRequest](text)
}

// Writes reports whether either branch has a step that can change a key.
func (r TreeRequest) Writes() bool {
	writes := func(s Step) bool { return slices.Contains([]Action{Put, Add, Delete, DeletePrefix, RenewKey}, s.Do) }
	return slices.ContainsFunc(r.Then, writes) || slices.ContainsFunc(r.Else, writes)
}

// Condition has a key and one other field.
type Condition struct {
	Key     string `json:"key"`
	Version Number `json:"version,omitempty"`
	Value   string `json:"value,omitempty"`
	Absent  *bool  `json:"absent,omitempty"`
}

// Step is one operation of a TreeRequest.
type Step struct {
	Do      Action `json:"do"`
	Key     string `json:"key,omitempty"` // or the prefix
	Value   string `json:"value,omitempty"`
	Type    string `json:"type,omitempty"` // the content type of a put
	By      int64  `json:"by,omitempty"`
	TTL     Number `json:"ttl,omitempty"` // in milliseconds
	KeepTTL bool   `json:"keep_ttl,omitempty"`
}

// TreeReply is an answer. Its index is in the result of the operation.
type TreeReply struct {
	Route      string   `json:"route"`
	Redirected bool     `json:"redirected,omitempty"`   // another node has answered
	Refused    bool     `json:"refused,omitempty"`      // a condition did not hold
	Replayed   bool     `json:"replayed,omitempty"`     // the store has recognized the idempotency key
	Reused     bool     `json:"reused,omitempty"`       // it did nothing, because another request had this idempotency key
	NotANumber bool     `json:"not_a_number,omitempty"` // it did nothing, because an add found no number
	Results    []Result `json:"results,omitzero"`       // of the executed steps, if the route tells them
}

// Result is the result of one step. The routes tell different parts, and a part that is nil or empty was not told.
type Result struct {
	Keys  map[string]Item `json:"keys,omitzero"`   // those that the step has named, after the step
	Count *int            `json:"count,omitempty"` // how many of them existed before it, without the kept ones
	Kept  int             `json:"kept,omitempty"`  // the locks that delete_prefix has kept
}

// Item is a key. In a level, a prefix is an empty item.
type Item struct {
	Value   string `json:"value,omitempty"`
	Version Number `json:"version,omitempty"`
	Type    string `json:"type,omitempty"`
	Expires *bool  `json:"expires,omitempty"`
}

// LockValue begins the value of a lock. A client marks each write with this value and a ttl as a lock, which survives the deletion of its prefix.
const LockValue = `{"token":0`

// String returns a text such as "if a is absent: put a=v7".
func (r TreeRequest) String() string {
	text := joined(r.Then)
	if len(r.If) > 0 {
		text = fmt.Sprintf("if %s: %s", joined(r.If), cmp.Or(text, "nothing"))
	}
	if len(r.Else) > 0 {
		text += "; else " + joined(r.Else)
	}
	return text
}

func (c Condition) String() string {
	switch {
	case c.Absent != nil && *c.Absent:
		return c.Key + " is absent"
	case c.Absent != nil:
		return c.Key + " exists"
	case c.Value != "":
		return c.Key + "=" + c.Value
	}
	return fmt.Sprintf("%s has version %d", c.Key, c.Version)
}

func (s Step) String() string {
	switch s.Do {
	case Put:
		return fmt.Sprintf("put %s=%s", s.Key, s.Value)
	case Add:
		return fmt.Sprintf("add %d to %s", s.By, s.Key)
	}
	return strings.TrimSpace(string(s.Do) + " " + s.Key)
}

func (r TreeReply) String() string {
	switch {
	case r.Reused:
		return "idempotency key reused"
	case r.NotANumber:
		return "not a number"
	case r.Refused && len(r.Results) == 0:
		return "refused"
	case r.Refused:
		return "refused, " + joined(r.Results)
	}
	return cmp.Or(joined(r.Results), "ok")
}

// String returns a text such as "{a=v7 @41, b=v9 @43}".
func (r Result) String() string {
	var parts []string
	if r.Keys != nil {
		var keys []string
		for name, key := range sorted.All(r.Keys) {
			keys = append(keys, name+key.String())
		}
		parts = append(parts, "{"+strings.Join(keys, ", ")+"}")
	}
	if r.Count != nil {
		parts = append(parts, fmt.Sprintf("%d found", *r.Count))
	}
	if r.Kept > 0 {
		parts = append(parts, fmt.Sprintf("%d kept", r.Kept))
	}
	return cmp.Or(strings.Join(parts, " "), "ok")
}

func (i Item) String() (text string) {
	if i.Value != "" {
		text = "=" + i.Value
	}
	if i.Version > 0 {
		text += fmt.Sprintf(" @%d", i.Version)
	}
	if i.Type != "" && i.Type != "text/plain" {
		text += " " + i.Type
	}
	if i.Expires != nil && *i.Expires {
		text += " ttl"
	}
	return text
}

func joined[T fmt.Stringer](list []T) string {
	var texts []string
	for _, element := range list {
		texts = append(texts, element.String())
	}
	return strings.Join(texts, ", ")
}
