package fault

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

const (
	noCall  = "none"
	anyFile = "any"
)

var calls = []string{noCall, "write", "fsync", "rename"}

// callParams let a crash or a power cut wait for a file system call.
var callParams = []Param{
	{Name: "before", Unit: Word, Default: noCall, Words: calls, Means: "kill the node just before this file system call takes effect"},
	{Name: "after", Unit: Word, Default: noCall, Words: calls,
		Means: "kill the node after this file system call takes effect, but before it returns"},
	{Name: "nth", Unit: Number, Default: "1", Min: "1", Max: "1000000",
		Means: "with before or after: which occurrence of the call, counted from the start of the fault"},
	{Name: "file", Unit: Text, Default: anyFile,
		Means: "with before or after: count only calls on files that match this pattern, such as *.wal or snap/*"},
	{Name: "within", Unit: Duration, Default: "2s", Min: "1ms", Max: "20s",
		Means: "with before or after: how long to wait for the call before killing the node anyway"},
}

// atCall reports whether the fault waits for a file system call.
func (f Fault) atCall() bool {
	endsNode := f.Kind == Crash || f.Kind == PowerCut
	return endsNode && (f.Word("before") != noCall || f.Word("after") != noCall)
}

func (f Fault) call() diskfault.Call {
	c := diskfault.Call{Name: f.Word("before"), Nth: int(f.Value("nth")), File: f.files(), Within: f.Duration("within")}
	if c.Name == noCall {
		c.Name = f.Word("after")
		c.After = true
	}
	return c
}

// files returns the parameter `file` as a pattern for diskfault.Matches.
func (f Fault) files() string {
	if p, text := f.param("file"); text != p.Default {
		return strings.TrimPrefix(text, "/")
	}
	return ""
}

func checkFiles(f Fault) error {
	if _, err := path.Match(f.files(), ""); err != nil {
		return fmt.Errorf("file=%s is not a pattern such as *.wal", f.Word("file"))
	}
	return nil
}

func checkCall(f Fault) error {
	if f.Word("before") != noCall && f.Word("after") != noCall {
		return errors.New("set either before or after, not both")
	}
	for _, name := range []string{"nth", "file", "within"} {
		if f.Params[name] != "" && !f.atCall() {
			return fmt.Errorf("%s needs a call, such as before=fsync or after=rename", name)
		}
	}
	return checkFiles(f)
}

// callStop ends nodes at a file system call, for Crash and PowerCut.
type callStop struct{ before, after disks }

func (s *callStop) apply(ctx context.Context, i *Injection, cut control.PowerCut) (err error) {
	if s.before, err = reachDisks(ctx, i); err != nil {
		return err
	}
	if err := i.Cluster.(control.CallStopper).StopAtCall(ctx, i.Nodes, i.Fault.call(), cut); err != nil {
		return err
	}
	s.after, err = readDisks(ctx, i)
	return err
}

// result returns the file at which a node was stopped, if any, and whether its disk has kept only a part of a write.
func (s *callStop) result(node string) (file string, torn bool) {
	before := s.before[node]
	after := s.after[node]
	if len(after.Stops) > len(before.Stops) {
		file = after.Stops[len(after.Stops)-1].File
	}
	return file, after.KeptSec > before.KeptSec && after.LostSec > before.LostSec
}

// verify does not require the call: a system may make it rarely or never, and the node has ended all the same.
func (s *callStop) verify(i *Injection, f *Findings) {
	call := i.Fault.call()
	when := "before"
	if call.After {
		when = "after"
	}

	reached := false
	for _, node := range i.Nodes {
		stops := s.after[node].Stops
		if len(stops) != len(s.before[node].Stops)+1 {
			f.Require(false, "%s's disk did not wait for the call", node)
		} else if last := stops[len(stops)-1]; last.File != "" {
			reached = true
			f.Say("%s was killed %s %s #%d (%s)", node, when, call.Name, call.Nth, last.File)
		} else {
			f.Say("%s did not reach %s #%d: it made %s within %v, and was then killed",
				node, call.Name, call.Nth, humanize.Count(last.Calls, "such call"), call.Within)
		}
	}
	f.unreached = !reached
}
