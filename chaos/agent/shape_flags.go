//go:build linux

package main

import (
	"flag"
	"fmt"
	"io"
	"net/netip"
	"strings"

	"raftlab/internal/backend/rules"
)

func parseShape(args []string) (Shape, error) {
	var s Shape
	flags := flag.NewFlagSet("shape", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.IntVar(&s.Number, "number", 1, "")
	flags.Float64Var(&s.Loss, "loss", 0, "")
	flags.Float64Var(&s.Reorder, "reorder", 0, "")
	flags.Float64Var(&s.Duplicate, "duplicate", 0, "")
	flags.DurationVar(&s.Delay, "delay", 0, "")
	flags.DurationVar(&s.Jitter, "jitter", 0, "")
	flags.DurationVar(&s.Grow, "grow", 0, "")
	flags.DurationVar(&s.Age, "age", 0, "")
	flags.BoolVar(&s.Hold, "hold", false, "")
	flags.Uint64Var(&s.Rate, "rate", 0, "")
	flags.Float64Var(&s.Reset, "reset", 0, "")
	flags.Uint64Var(&s.EndAfter, "end-after", 0, "")
	flags.UintVar(&s.Port, "port", 0, "")
	flags.Func("names", "", func(list string) error { s.names = strings.Split(list, ","); return nil })
	flags.StringVar(&s.answer, "answer", "", "")
	flags.Func("node", "", func(list string) error {
		addresses, err := parseAddresses(list)
		s.nodes = append(s.nodes, addresses)
		return err
	})
	flags.Func("except", "", func(list string) error {
		addresses, err := parseAddresses(list)
		s.Except = append(s.Except, addresses...)
		return err
	})
	peers := rules.PeerFlag(flags, &s.Drops)

	if err := flags.Parse(args); err != nil {
		return s, fmt.Errorf("shape: %w: %w", err, errUsage)
	}
	if err := s.resolver.check(); err != nil {
		return s, fmt.Errorf("shape: %w: %w", err, errUsage)
	}
	if flags.NArg() > 0 || len(*peers) == 0 || s.Number < 1 || s.Number > 1<<15 || s.Port > 1<<16-1 {
		return s, fmt.Errorf("shape needs --peer, a --number from 1 to 32768 and a --port below 65536, "+
			"and accepts only flags: %w", errUsage)
	}
	return s, nil
}

func parseAddresses(list string) (all []netip.Addr, err error) {
	for text := range strings.SplitSeq(list, ",") {
		ip, err := netip.ParseAddr(text)
		if err != nil {
			return nil, err
		}
		all = append(all, ip)
	}
	return all, nil
}
