package summary

import (
	"fmt"
	"strconv"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/document"
	"raftlab/internal/sets"
)

// Code says how much of a program's own module the runs have executed. It leaves out generated files.
type Code struct {
	Blocks    Share `json:"blocks"`
	Functions Share `json:"functions"`
	Handlers  Share `json:"error_handlers"` // without those that end the process, which then loses its counters
	// Missed lists some functions with code that no run has reached, the most telling first. More is the number of the others.
	Missed []Missed `json:"missed,omitempty"`
	More   int      `json:"more,omitempty"`
}

// Share is a number of things, and how many of them some run has reached.
type Share struct {
	Reached int `json:"reached"`
	Of      int `json:"of"`
}

func (s Share) String() string {
	return humanize.Thousands(s.Reached) + " of " + humanize.Thousands(s.Of)
}

// Add counts one more thing.
func (s *Share) Add(reached bool) {
	s.Of++
	if reached {
		s.Reached++
	}
}

// Missed is a function that no run has called, or that has handlers of errors that no run has entered.
type Missed struct {
	Place    string `json:"place"` // import path, file and line
	Function string `json:"function"`
	Handlers []int  `json:"handlers,omitempty"` // their lines; empty if no run has called the function
}

func (c *Code) counts() string {
	return fmt.Sprintf("%s functions, %s blocks, and %s error handlers", c.Functions, c.Blocks, c.Handlers)
}

// section is empty for nil.
func (c *Code) section() document.OnPages {
	if c == nil {
		return nil
	}

	table := document.Table{Head: []string{"function", "location", "not covered"}}
	for _, m := range c.Missed {
		table.Rows = append(table.Rows, document.Row(m.Function, m.Place, m.what()))
	}
	if c.More > 0 {
		table.Legend = "Recovery and error handling come first. Not shown: " + humanize.Count(c.More, "more function") + "."
	}

	return document.OnPages{
		document.Part("Code that no run reached"),
		document.Say("", "Generated files are excluded.",
			"A process that exits on its own loses its coverage counters, so code that only such processes ran is listed too."),
		table,
	}
}

func (m Missed) what() string {
	if len(m.Handlers) == 0 {
		return "all of it"
	}

	return "error handling at line " + humanize.List(sets.Map(m.Handlers, strconv.Itoa))
}

// CodeGap names the gap of a hunt without coverage.
const CodeGap = "a list of unreached code"
