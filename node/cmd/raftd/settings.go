package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// This file keeps one rule for all commands: no setting is dropped silently. A list that is given twice is joined. Of any other flag, the
// last value wins, and a warning says so. A setting that another one overrides gets a warning too.

// listFlags are the flags whose value is a list with commas.
var listFlags = []string{"join", "nodes", "allow-host"}

// overrides has the flags that have no effect beside another flag.
var overrides = [][2]string{{"host", "listen"}, {"port", "listen"}}

const tokenVariable = "RAFTD_TOKEN"

// settle joins the lists in a command line that `flags` has parsed, and returns a warning for each setting that has no effect.
func settle(flags *flag.FlagSet, args []string) (warnings []string, err error) {
	given, err := givenValues(flags, args)
	flags.VisitAll(func(f *flag.Flag) {
		switch values := given[f.Name]; {
		case len(values) < 2 || err != nil:
		case slices.Contains(listFlags, f.Name):
			err = flags.Set(f.Name, strings.Join(values, ","))
		case f.Name == "token": // a secret
			warnings = append(warnings, fmt.Sprintf("--token was given %d times; using the last value", len(values)))
		default:
			warnings = append(warnings, fmt.Sprintf("--%s was given %d times; using the last value: %s", f.Name, len(values), values[len(values)-1]))
		}
		read := flags.Lookup("nodes") != nil && slices.Contains(variableFlags, f.Name)
		if w := ignoredVariable(f.Name, given); w != "" && !read {
			warnings = append(warnings, w)
		}
	})
	for _, o := range overrides {
		if given[o[0]] != nil && given[o[1]] != nil {
			warnings = append(warnings, fmt.Sprintf("--%s has no effect because --%s is set", o[0], o[1]))
		}
	}
	if given["memory"] != nil && os.Getenv("GOMEMLIMIT") != "" {
		warnings = append(warnings, "environment variable GOMEMLIMIT has no effect because --memory is set")
	}
	return warnings, err
}

// loweredFlags returns a warning for each flag that asks for more than the limits allow. A default gets none, and neither does zero.
func (o *options) loweredFlags(l limits) (warnings []string) {
	for _, f := range []struct {
		name                  string
		value, standard, used int
	}{
		{"snapshot-entries", o.snapshotEntries, snapshotEntriesDefault, l.entries},
		{"snapshot-bytes", o.snapshotBytes, snapshotBytesDefault, l.snapshot},
	} {
		if f.value != f.standard && f.used < f.value {
			warnings = append(warnings, fmt.Sprintf("--%s %d is too large for this node's memory or disk; using %d", f.name, f.value, f.used))
		}
	}
	return warnings
}

// givenValues returns all values of each flag in a command line. Package flag keeps only the last one.
func givenValues(flags *flag.FlagSet, args []string) (map[string][]string, error) {
	given := map[string][]string{}
	recorder := flag.NewFlagSet(flags.Name(), flag.ContinueOnError)
	recorder.SetOutput(io.Discard)
	flags.VisitAll(func(f *flag.Flag) {
		define := recorder.Func
		if isBool(f) {
			define = recorder.BoolFunc
		}
		define(f.Name, "", func(value string) error {
			given[f.Name] = append(given[f.Name], value)
			return nil
		})
	})
	return given, recorder.Parse(args)
}

func isBool(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

func variableOf(flagName string) string {
	return "RAFTD_" + strings.ToUpper(strings.ReplaceAll(flagName, "-", "_"))
}

// ignoredVariable returns a warning if the environment has a variable for this flag that has no effect, such as RAFTD_JOIN.
func ignoredVariable(flagName string, given map[string][]string) string {
	name := variableOf(flagName)
	value, set := lookupVariable(name)
	switch {
	case !set, slices.Contains(given[flagName], value):
		return ""
	case name == tokenVariable && (given["token"] != nil || given["token-file"] != nil):
		return "environment variable " + name + " has no effect because --token or --token-file is set"
	case given[flagName] != nil:
		return fmt.Sprintf("environment variable %s has no effect because --%s is set", name, flagName)
	case name != tokenVariable:
		return fmt.Sprintf("environment variable %s has no effect; use --%s", name, flagName)
	}
	return ""
}

// parseCommand is parse for a command without a log. It prints the warnings.
func parseCommand(flags *flag.FlagSet, args []string, stdout, stderr io.Writer) error {
	warnings, err := parse(flags, args, stdout)
	for _, w := range warnings {
		fmt.Fprintf(stderr, "raftd: warning: %s\n", w)
	}
	return err
}
