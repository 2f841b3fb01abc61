package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"raftlab/node/client"
)

func listKeys(s *session) error {
	s.printsJSON()
	count := s.flags.Bool("count", false, "print only the number of keys")
	delimiter := s.flags.String("delimiter", "", "list one level of a tree: keys that continue past this `text`, such as /, collapse into one prefix")

	output := &exportWriter{to: s.stdout}
	isExport := func() bool { return s.json && !*count && *delimiter == "" }
	stop := func() {}
	defer func() { stop() }()
	s.prepare = func() error {
		if isExport() {
			s.stdout = output
			stop = output.failOnSignal()
		}
		return nil
	}

	err := s.request("PREFIX", 0, 1, func(ctx context.Context) error {
		if *count && *delimiter != "" {
			return misused("--count counts keys at all levels, so it can't be combined with --delimiter")
		}
		err := s.refusePattern(ctx)
		if err != nil {
			return err
		}

		if *count {
			keys, err := s.client.Count(ctx, s.prefix())
			if err != nil {
				return err
			}
			return s.printNumber("count", keys)
		}

		return s.printTree(*delimiter)
	})

	s.json = s.json || slices.Contains(s.args, "--json") // it may follow an invalid flag
	if err != nil && !errors.Is(err, flag.ErrHelp) && isExport() {
		output.fail(err.Error())
	}
	return err
}

// refusePattern returns an error for a prefix such as app/*, if it has no key and app/ has some. The tree would look empty.
func (s *session) refusePattern(ctx context.Context) error {
	tree, isPattern := strings.CutSuffix(s.prefix(), "*")
	if !isPattern {
		return nil
	}

	named, err := s.client.Count(ctx, s.prefix())
	if err != nil || named > 0 {
		return err
	}
	meant, err := s.countMeant(ctx, tree)
	if err != nil || meant == 0 {
		return err
	}
	return fmt.Errorf("prefixes are literal, and no key starts with %s; to list the keys that start with %s (%d), omit the *", word(s.prefix()), word(tree), meant)
}

const (
	// heldBackBytes is how much output a listing holds back. Up to this size, it can begin again, and a failure prints no part of a tree.
	heldBackBytes = 16 << 20
	// pieceBytes is the size of later writes. They are small, so that a slow reader does not keep the next page waiting for minutes.
	pieceBytes = 32 << 10
	// listingsMax is how often the command begins a listing whose state the nodes lose.
	listingsMax = 10
)

// printTree prints one state of a tree.
func (s *session) printTree(delimiter string) error {
	o := client.ListOptions{Prefix: s.prefix(), Delimiter: delimiter, KeysOnly: !s.json, PageTimeout: s.timeout}
	for attempt := 1; ; attempt++ {
		printed, err := s.printListing(o)
		e, refused := errors.AsType[*client.Error](err)
		mayBeginAgain := refused && e.Code == "list_changed" && !printed && attempt < listingsMax
		if !mayBeginAgain {
			return err
		}
	}
}

// printListing reports whether it has printed anything.
func (s *session) printListing(o client.ListOptions) (printed bool, err error) {
	var lines bytes.Buffer // its writes never fail
	var held *exportLine   // printed when it is known whether another key follows
	for e, err := range s.client.ListWith(s.ctx, o) {
		switch {
		case err != nil:
			return printed, err
		case !s.json:
			fmt.Fprintln(&lines, word(e.Key))
		case e.IsPrefix:
			_ = printJSON(&lines, map[string]string{"prefix": e.Key})
		case o.Delimiter != "":
			_ = printJSON(&lines, show(e.Key, e.Value))
		case held == nil:
			held = &exportLine{shown: show(e.Key, e.Value), Export: exportFirst}
		default:
			_ = printJSON(&lines, held)
			held = &exportLine{shown: show(e.Key, e.Value)}
		}

		if lines.Len() >= heldBackBytes || printed && lines.Len() >= pieceBytes {
			printed = true
			_, err = lines.WriteTo(s.stdout)
			if err != nil {
				return printed, err
			}
		}
	}

	switch {
	case held == nil:
	case held.Export == exportFirst: // the only key
		_ = printJSON(&lines, held.shown)
	default:
		held.Export = exportLast
		_ = printJSON(&lines, held)
	}

	_, err = lines.WriteTo(s.stdout)
	return true, err
}
