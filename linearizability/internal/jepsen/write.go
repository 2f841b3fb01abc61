package jepsen

import (
	"bufio"
	"fmt"
	"io"
	"regexp"
)

// keywordName matches names that every reader of EDN accepts as a keyword; see "symbols" and "keywords" in github.com/edn-format/edn.
var keywordName = regexp.MustCompile(`^[a-zA-Z*!_?][\w.*+!?-]*(/[a-zA-Z*!_?][\w.*+!?-]*)?$`)

// Keyword returns a name as a keyword of EDN, such as :read. A name that cannot be a keyword becomes a string.
func Keyword(name string) string {
	if keywordName.MatchString(name) {
		return ":" + name
	}
	return exporting.text(name)
}

// WriteEDN writes the events in the format of Jepsen's history.edn, one map per line.
func (h History) WriteEDN(w io.Writer) error {
	out := bufio.NewWriter(w)
	for e := range h.EachEvent() {
		fmt.Fprintf(out, "{:index %d", e.Index)
		if e.Time != 0 {
			fmt.Fprintf(out, ", :time %d", e.Time)
		}
		if e.Process != "" {
			process := e.Process
			if !whole(process) {
				process = Keyword(process)
			}
			fmt.Fprintf(out, ", :process %s", process)
		}
		fmt.Fprintf(out, ", :type :%s, :f %s", e.Type, Keyword(e.F))
		if e.Key != nil {
			fmt.Fprintf(out, ", :key %s", exporting.text(e.Key))
		}
		fmt.Fprintf(out, ", :value %s", exporting.text(e.Value()))
		if e.Error != "" {
			fmt.Fprintf(out, ", :error %s", exporting.text(e.Error))
		}
		if e.Node != "" {
			fmt.Fprintf(out, ", :node %s", exporting.text(e.Node))
		}
		if e.Absent {
			out.WriteString(", :absent true")
		}
		if e.Final {
			out.WriteString(", :final? true")
		}
		out.WriteString("}\n")
	}
	return out.Flush()
}
