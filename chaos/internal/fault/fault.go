// Package fault injects faults into the nodes, links, disks and clocks of a running cluster. The package also proves that each
// fault took effect, and heals the faults.
//
// A Fault has a type, a Target and parameters, for example `delay leader delay=80ms`. An Injection is one occurrence of a Fault.
//
// To add a fault, copy pause.go. That file registers a Type. It also implements the Action that injects the fault, heals it, and checks
// its evidence.
//
// # Disks
//
//   - In the last 0.4 s before a power cut, the disk blocks every fsync of new data. A system that does not wait for fsync acknowledges
//     writes in this time, and then loses them.
//   - The sectors of a failed fsync are lost at the next power cut, unless the program writes them again. A second fsync alone does not
//     save them.
//   - Space that a program has reserved with fallocate can still be written when the disk is full.
//
// # Spare nodes
//
//   - If a spare node exits because it could not join, the lab warns, and starts it again.
//   - Each joins once in a run. So a hunt draws no more membership faults than there are spare nodes, and raftlab run names the faults
//     that it leaves out.
//   - The heal of the fault add removes the new node again. Without the command remove, it stays.
//
// If a project does not promise leave, each removed node is replaced with a spare one. If there is none, a hunt leaves these faults out,
// and raftlab run adds the same node again.
package fault

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// Kind is the name of a fault type.
type Kind string

// printed returns the name that users see.
func (k Kind) printed() string { return humanize.Fault(string(k)) }

// printedKinds returns the names that an error may suggest.
func printedKinds() []string {
	return sets.Map(Kinds(), Kind.printed)
}

// ErrFault is wrapped by every error about an unknown fault or a wrong parameter.
var ErrFault = errors.New("fault")

// Fault is a fault type with a target and parameters. String formats a Fault as "delay leader delay=200ms", and ParseFault parses
// this format.
type Fault struct {
	Kind   Kind              `json:"kind"`
	Target Target            `json:"target"`
	Params map[string]string `json:"params,omitempty"` // only the parameters that the schedule sets; nil if it sets none
}

func (f Fault) String() string {
	words := []string{string(f.Kind), string(f.Target)}
	if t, known := types[f.Kind]; known {
		for _, p := range t.Params {
			if text, given := f.Params[p.Name]; given {
				words = append(words, p.Name+"="+text)
			}
		}
	}
	return strings.Join(words, " ")
}

// KindOf returns the type of faults that a user means by a word. Besides the names of the types, it knows kill, which is Crash.
func KindOf(word string) (_ Kind, known bool) {
	if word == "kill" {
		return Crash, true
	}
	_, known = types[Kind(word)]
	return Kind(word), known
}

// insteadOf has the advice for words that are no types of faults, but whose meaning is clear.
var insteadOf = map[string]string{
	"stop":       "write kill TARGET signal=TERM",
	"cut":        "write partition",
	"isolate":    "write partition",
	"join":       "write add",
	"heal":       healsItself,
	"start":      healsItself,
	"resume":     healsItself,
	"unpause":    healsItself,
	"recover":    healsItself,
	"restart":    "write kill",
	"member":     "write add, remove or replace",
	"members":    "write add, remove or replace",
	"membership": "write add, remove or replace",
	"none":       "`" + ownname.Command() + " run no-faults` has no faults",
	"all":        "`" + ownname.Command() + " run everything` draws from all types, and so does a hunt without --faults",
}

const healsItself = "the lab heals each fault at the end of its `for`, as in `at 1s partition leader for 5s`"

// unknownKind returns the error for a word that is no type of fault.
func unknownKind(word string) error {
	hint := suggest.Hint(word, printedKinds(),
		"use kill, partition, pause, or another type that `"+ownname.Command()+" list faults` prints")
	return fmt.Errorf("unknown %w %q; %s", ErrFault, word, cmp.Or(insteadOf[word], hint))
}

// ParseFault parses a fault in the format of Fault.String.
func ParseFault(text string) (Fault, error) {
	given := strings.Fields(text)
	if len(given) == 0 {
		given = []string{""}
	}

	kind, known := KindOf(given[0])
	if !known {
		return Fault{}, unknownKind(given[0])
	}
	f := Fault{Kind: kind}
	t := types[kind]
	given = given[1:]

	f.Target = t.Target
	if len(given) > 0 && !strings.Contains(given[0], "=") {
		f.Target = Target(given[0])
		given = given[1:]
	}
	if f.Target == "" {
		return Fault{}, fmt.Errorf("%w %s: name a target, such as %[2]s leader", ErrFault, f.Kind.printed())
	}
	if _, err := ParseTarget(string(f.Target)); err != nil {
		return Fault{}, err
	}

	if len(given) > 0 && !strings.Contains(given[0], "=") && t.has(fromParam.Name) { // `partition db1 etcd*`
		given = append([]string{fromParam.Name + "=" + given[0]}, given[1:]...)
	}
	for _, word := range given {
		if err := f.set(t, word); err != nil {
			return Fault{}, fmt.Errorf("%w %s: %w", ErrFault, f.Kind.printed(), err)
		}
	}
	return f, f.complete(t)
}

func (f *Fault) set(t Type, word string) error {
	name, text, found := strings.Cut(word, "=")
	if !found && NodeName.MatchString(word) {
		return fmt.Errorf("%q is not name=value; separate several nodes with commas, as in n1,n2", word)
	}
	if !found {
		return fmt.Errorf("%q is not name=value", word)
	}
	if _, twice := f.Params[name]; twice {
		return fmt.Errorf("%s is given twice", name)
	}

	var known []string
	for _, p := range t.Params {
		if p.Name != name {
			known = append(known, p.Name)
			continue
		}

		_, value, err := p.parse(text)
		if err != nil {
			return err
		}
		if f.Params == nil {
			f.Params = make(map[string]string)
		}
		f.Params[name] = value
		return nil
	}

	if len(known) == 0 {
		return fmt.Errorf("unknown parameter %q: this fault has no parameters", name)
	}
	return fmt.Errorf("unknown parameter %q; %s", name, suggest.Hint(name, known, ""))
}

func (f Fault) complete(t Type) error {
	if t.Check == nil {
		return nil
	}
	if err := t.Check(f); err != nil {
		return fmt.Errorf("%w %s: %w", ErrFault, f.Kind.printed(), err)
	}
	return nil
}

// with returns a copy that has a parameter.
func (f Fault) with(name, value string) Fault {
	f.Params = maps.Collect(maps.All(f.Params))
	f.Params[name] = value
	return f
}

// Validate returns an error if ParseFault would refuse the fault, or would return another type.
func (f Fault) Validate() error {
	parsed, err := ParseFault(f.String())
	if err == nil && parsed.Kind != f.Kind {
		return fmt.Errorf("%w: the Kind of %s is %q", ErrFault, f.Kind, parsed.Kind)
	}
	return err
}

// Param is a parameter of a fault, written as name=value.
type Param struct {
	Name     string
	Unit     Unit
	Default  string
	Min, Max string   // smallest and largest allowed absolute value; if Max is empty, every value is allowed
	Means    string   // description for `raftlab list NAME`
	Words    []string // the allowed values, if Unit is Word
}

// Unit is the format of a parameter's value.
type Unit string

const (
	Duration Unit = "duration" // 200ms
	Signed   Unit = "signed"   // a duration that may be negative: -2s
	Percent  Unit = "percent"  // 30%
	Number   Unit = "number"   // a whole number, 0 or more
	Ratio    Unit = "ratio"    // a decimal number above 0: 1.5
	Bytes    Unit = "bytes"    // 64KiB, 1MiB, 500
	Word     Unit = "word"     // one of Param.Words
	Text     Unit = "text"     // any text without spaces
)

// parse returns the value in two forms: as the number that Fault.Value returns, and as text for a schedule.
func (p Param) parse(text string) (value float64, canonical string, err error) {
	value, canonical, ok := p.read(text)
	if !ok {
		want := map[Unit]string{Duration: "a duration such as 200ms", Signed: "a duration such as -2s",
			Percent: "a percentage from 0% to 100%", Number: "a whole number",
			Ratio: "a number above 0", Bytes: "a size such as 64KiB", Word: "one of " + strings.Join(p.Words, ", ")}[p.Unit]
		return 0, "", fmt.Errorf("%s=%s is not %s", p.Name, text, want)
	}
	if p.Max == "" {
		return value, canonical, nil
	}
	least, _, _ := p.read(p.Min)
	most, _, _ := p.read(p.Max)
	if size := math.Abs(value); size < least || size > most {
		either := map[Unit]string{Signed: ", forward or back"}[p.Unit]
		return 0, "", fmt.Errorf("%s=%s must be from %s to %s%s", p.Name, text, p.Min, p.Max, either)
	}
	return value, canonical, nil
}

// read is like parse, but does not check Min and Max. The result ok is false if the text does not have the format of the unit.
func (p Param) read(text string) (value float64, canonical string, ok bool) {
	switch p.Unit {
	case Text:
		return 0, text, true
	case Duration, Signed:
		d, err := time.ParseDuration(text)
		return float64(d), d.String(), err == nil && (d >= 0 || p.Unit == Signed)
	case Percent:
		number, found := strings.CutSuffix(text, "%")
		v, err := strconv.ParseFloat(number, 64)
		return v / 100, strconv.FormatFloat(v, 'f', -1, 64) + "%", found && err == nil && v >= 0 && v <= 100
	case Number:
		v, err := strconv.ParseUint(text, 10, 32)
		return float64(v), fmt.Sprint(v), err == nil
	case Ratio:
		v, err := strconv.ParseFloat(text, 64)
		return v, strconv.FormatFloat(v, 'f', -1, 64), err == nil && v > 0 && v < 1e9
	case Bytes:
		v, ok := humanize.ParseSize(text)
		return float64(v), formatBytes(v), ok
	}
	return 0, text, slices.Contains(p.Words, text)
}

func formatBytes(v uint64) string { return humanize.Size(v) }

// Word returns a parameter as text, or its default. Word panics if the fault type does not have the parameter.
func (f Fault) Word(name string) string {
	_, text := f.param(name)
	return text
}

func (f Fault) param(name string) (Param, string) {
	for _, p := range f.Kind.Type().Params {
		if p.Name == name {
			return p, cmp.Or(f.Params[name], p.Default)
		}
	}
	panic(fmt.Sprintf("chaos: %s has no parameter %s", f.Kind, name))
}

// Value returns a parameter as a number: 0.3 for 30%, and nanoseconds for a duration.
func (f Fault) Value(name string) float64 {
	p, text := f.param(name)
	v, _, err := p.parse(text)
	if err != nil {
		panic(fmt.Sprintf("chaos: %s: %v", f, err))
	}
	return v
}

// Duration returns a parameter with the unit Duration or Signed.
func (f Fault) Duration(name string) time.Duration { return time.Duration(f.Value(name)) }
