package mapping

import "raftlab/linearizability/internal/source"

// Reading says how a file was read.
type Reading struct {
	Form          string // such as "operations of MIT 6.5840"
	Fields, Words []Rule
	Unused        []string // the fields whose content decides nothing
	Doubts        []Doubt
	// FunctionField is the field that names the functions, unless the form fixes their meanings.
	FunctionField string
	// CountsWrites means that each write adds one to the version of its key. Otherwise, versions only grow.
	CountsWrites bool
	// IsOfOtherTool means that neither Jepsen nor Maelstrom writes this form.
	IsOfOtherTool bool
	// DeniesWrites means that the flag "swapped" is false in an acknowledged write that is no cas.
	DeniesWrites bool
	Skipped      int    // lines that the user has left out
	Unread       Lines  // that are no operations, such as the messages of a log
	Accepted     string // a line of this form

	Files Files
}

// Lines counts some lines of a file.
type Lines struct{ Count, First int }

// Add counts the line with this number.
func (l *Lines) Add(number int) {
	if l.Count == 0 {
		l.First = number
	}
	l.Count++
}

// Doubt is a part of a mapping that has another plausible reading.
type Doubt struct {
	Place        string
	Usual, Other []Rule
	Effect       Effect
}

// Effect says how another reading can change a verdict.
type Effect int

const (
	Any      Effect = iota
	Weaker          // it allows all that the usual reading allows
	Stricter        // it allows nothing more
	Excuse          // no name suggests it, so it is plausible only if it makes the whole history correct
)

// Files is the evidence on whether several files are the clients of one test.
type Files struct {
	Parts []source.Part
	// Apart says why the files cannot be joined without the user's word.
	Apart error
	// SameClients means that two files have a client of the same name, or that one names no clients.
	SameClients bool
	// Closed are the files whose results have only values from their own calls, as the file of a whole test has.
	// It is only set with Apart or SameClients.
	Closed []string
	// HasReader means that a file only reads, and so is no test by itself.
	HasReader bool
}

// Reply is what a record proves beyond the outcome of its operation and the result of a read.
type Reply struct {
	// Previous and Current are the values of the key before and after the operation. An absent key has the empty value.
	Previous, Current       string
	HasPrevious, HasCurrent bool

	Existed, Absent bool // before the operation

	Conditional bool // the write takes effect only if the key has the version Expected; an absent key has the version 0
	Refused     bool // the key had another version
	Compared    bool // the store has compared the versions before the reply, but the reply does not say with which result

	HasVersion    bool
	Expected      uint64
	Version       uint64 // of the key after the operation
	StoreRevision uint64 // of the whole store; 0 if the reply has none
}
