// Package calls has the inputs and outputs of the workloads watch, versions, lease and lock. The generators, the checkers, the adapters and the
// report share them. Package workload describes them for the authors of clients.
package calls

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// These are the functions of the workload watch.
const (
	Change     = "change"
	ChangeMany = "change-many"
	Watch      = "watch"
)

// Number is a whole number that a client may write as a JSON number or as a string.
type Number uint64

func (n *Number) UnmarshalJSON(text []byte) error {
	value, err := strconv.ParseUint(strings.Trim(string(text), `"`), 10, 64)
	if err == nil {
		*n = Number(value)
	}
	return err
}

// Changes has the new value of each key that one transaction changes. The value of a deleted key is nil.
type Changes map[string]*string

// Keys returns the keys in order.
func (c Changes) Keys() []string { return slices.Sorted(maps.Keys(c)) }

// String returns a text such as "a=v7, delete b".
func (c Changes) String() string {
	var words []string
	for _, key := range c.Keys() {
		if c[key] == nil {
			words = append(words, "delete "+key)
		} else {
			words = append(words, fmt.Sprintf("%s=%.24s", key, *c[key]))
		}
	}
	return strings.Join(words, ", ")
}

// Watching is the input of the function watch.
type Watching struct {
	After Number `json:"after"` // the watcher has everything up to this position
	// Continues is the id of the operation whose stream the client reads on. If the client no longer has this stream at this node, it
	// opens a new one at After.
	Continues int64 `json:"continues,omitempty"`
	Wait      int   `json:"wait"`               // milliseconds that the client waits for the first message
	Progress  bool  `json:"progress,omitempty"` // the client asks for a notice of progress, if the system has such a request
}

// Message is an element of the output of the function watch: an event if it has Changes, a gap, or else a notice of progress.
type Message struct {
	Position Number  `json:"position"`
	Changes  Changes `json:"changes,omitempty"`
	// Gap means that the events up to Position are no longer available. State is optional, and has all keys at Position.
	Gap   bool              `json:"gap,omitempty"`
	State map[string]string `json:"state,omitzero"`
	// EndsWithin is optional in a notice of progress: the system promises to end a stream that cannot follow for so many seconds.
	EndsWithin int `json:"ends_within,omitempty"`
}

// Parse reads an input or an output.
func Parse[T any](text string) (value T, err error) {
	err = json.Unmarshal([]byte(text), &value)
	return value, err
}

// Text returns an input or an output as JSON.
func Text(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // cannot happen, because the values contain only strings and numbers
	}
	return string(text)
}
