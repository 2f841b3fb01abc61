package campaign

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// PartFlags are the hidden flags with which the lab tells a process or a pod which part of a campaign it executes.
type PartFlags struct {
	part       int
	only       []int // the parts that must run again; if not empty, `part` is an index in this list
	ResultFile string
}

// Register defines the flags.
func (p *PartFlags) Register(flags *pflag.FlagSet) {
	flags.IntVar(&p.part, "part", -1, "run only this part")
	flags.IntSliceVar(&p.only, "only", nil, "numbers of some parts; --part is then an index in this list")
	flags.StringVar(&p.ResultFile, "result", "", "file for the result of the part, as JSON")
	for _, hidden := range []string{"part", "only", "result"} {
		flags.Lookup(hidden).Hidden = true
	}
}

// IsPart reports whether this process executes one part, and not the whole campaign.
func (p PartFlags) IsPart() bool { return p.part >= 0 }

// Number returns the number of that part.
func (p PartFlags) Number() int {
	if len(p.only) > 0 {
		return p.only[p.part]
	}
	return p.part
}

// OnlyWords returns the flag --only for these parts, or nothing for nil.
func OnlyWords(only []int) []string {
	if only == nil {
		return nil
	}
	return []string{"--only", strings.Trim(strings.ReplaceAll(fmt.Sprint(only), " ", ","), "[]")}
}
