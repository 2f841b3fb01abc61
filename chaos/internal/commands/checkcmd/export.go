package checkcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// ExportCommand returns `raftlab export`.
func ExportCommand(stdout io.Writer) *cobra.Command {
	var edn bool
	var key string
	var rules []string
	c := &cobra.Command{
		Use:   "export [RUN] --edn",
		Short: "Export a history in Jepsen's format, for other checkers",
		Long: `Prints the history of a run (default: runs/latest) or a history.jsonl in the format of Jepsen's history.edn. A history from
another tool keeps its operations and values. A run is translated as follows:

  values          jepsen.independent tuples, [key value]; with --key, bare values for Knossos's cas-register
  delete          a write of nil
  a rejected cas  :fail with the error :refused
  faults          :nemesis operations
  transactions    :txn with :append, :w and :r, for Elle

If the history is truncated or has changed since the run, export still prints it but exits with 2.`,
		Example: `  raftlab export runs/latest --edn > history.edn`,
		Args:    atMostOne,
		RunE: func(_ *cobra.Command, args []string) error {
			if !edn {
				return exit.Usage("export needs a format: --edn")
			}
			run, written, err := exported(args, key, judge.Options{Map: strings.Join(rules, ",")}, stdout)
			if err != nil || written {
				return err
			}

			var windows []linearizability.Window
			for _, f := range run.Faults {
				windows = append(windows, linearizability.Window{Name: fmt.Sprintf("#%d %s", f.Number, f.Name()), From: f.From, To: f.To})
			}
			if !slices.ContainsFunc(run.History.Operations, func(op linearizability.Operation) bool { return key == "" || op.Key == key }) {
				return exit.Usage("--key %q: the history has no operation on this key", key)
			}
			if err := writeEDN(stdout, run.History.Operations, key, windows); err != nil {
				return err
			}

			if doubt, _ := recordsOf(run).Check(); doubt != "" {
				return incomplete(doubt)
			}
			return nil
		},
	}

	c.Flags().BoolVar(&edn, "edn", false, "write Jepsen's EDN format")
	c.Flags().StringVar(&key, "key", "", "export only the operations on this key, with plain values instead of [key value] tuples")
	addMapFlag(c, &rules)
	return c
}

// exported reads the history to export. A whole history of another tool needs no translation, so exported prints it at once, and sets
// `written`.
func exported(args []string, key string, o judge.Options, stdout io.Writer) (run report.Run, written bool, err error) {
	if len(args) == 0 || !foreign(args) {
		if o.Map != "" {
			return run, false, exit.Usage("--map applies only to histories from other tools")
		}
		run, err = recorded(args)
		return run, false, err
	}

	history, err := o.Read(args[0])
	if err != nil {
		return run, false, exit.Usage("export: %w", err)
	}
	if history.Own == nil && key == "" {
		if err = history.WriteEDN(stdout); err != nil {
			return run, false, exit.Usage("export: %w", err)
		}
		if history.Other.Torn != "" {
			err = incomplete("the history is truncated: " + history.Other.Torn)
		}
		return run, true, err
	}

	run.History, err = history.Operations()
	if err == nil && len(run.History.Operations) == 0 {
		err = errTransactions
	}
	if err != nil {
		return run, false, exit.Usage("export: %w", err)
	}
	return run, false, nil
}

var errTransactions = errors.New("transactions use several keys, so --key cannot select them")

func incomplete(why string) error {
	return exit.With(verdict.ExitUnknown, fmt.Errorf("do not rely on the exported history: %s", why))
}

// writeEDN writes transactions for Elle, and other operations for Knossos.
func writeEDN(w io.Writer, ops []linearizability.Operation, key string, windows []linearizability.Window) error {
	if ops[0].Kind != workload.Txn {
		return linearizability.WriteEDN(w, ops, key, windows)
	}
	if key != "" {
		return exit.Usage("export: %w", errTransactions)
	}

	txns, err := judge.TransactionHistory(ops)
	if err != nil {
		return exit.Usage("export: %w", err)
	}
	return txns.WriteEDN(w)
}
