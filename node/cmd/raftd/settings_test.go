package main

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestRepeatedJoinFlagsAreOneList(t *testing.T) {
	o, err := parseOptions(strings.Fields("--join a:1,b:1 --bootstrap -join=c:1 --join 127.0.0.1:8000"), io.Discard)
	if err != nil || !slices.Equal(o.joins, []string{"a:1", "b:1", "c:1"}) || !o.listsItself {
		t.Errorf("the node joins %v, and lists itself: %t; error %v", o.joins, o.listsItself, err)
	}
}

func TestEachSettingWithoutEffectGetsAWarning(t *testing.T) {
	for _, c := range []struct{ args, variable, says string }{
		{"--data a --data b", "", "--data was given 2 times; using the last value: b"},
		{"--join a:1 --bootstrap --bootstrap=false", "", "--bootstrap was given 2 times; using the last value: false"},
		{"--token secret1 --token secret2", "", "--token was given 2 times; using the last value"},
		{"--port 1 --listen 127.0.0.1:2", "", "--port has no effect because --listen is set"},
		{"--token secret1", "RAFTD_TOKEN=secret2", "environment variable RAFTD_TOKEN has no effect because --token or --token-file is set"},
		{"--join b:1", "RAFTD_JOIN=a:1", "environment variable RAFTD_JOIN has no effect because --join is set"},
		{"--join a:1", "RAFTD_JOIN=a:1", ""},
		{"--memory 1GiB", "GOMEMLIMIT=100MiB", "environment variable GOMEMLIMIT has no effect because --memory is set"},
		{"--join a:1 --join b:1", "RAFTD_PORT=tcp://10.0.0.1:8000", ""},
	} {
		t.Run(c.args+" "+c.variable, func(t *testing.T) {
			if name, value, ok := strings.Cut(c.variable, "="); ok {
				t.Setenv(name, value)
			}
			if o, err := parseOptions(strings.Fields(c.args), io.Discard); err != nil || strings.Join(o.warnings, "\n") != c.says {
				t.Errorf("the warnings are %q, want %q; error %v", o.warnings, c.says, err)
			}
		})
	}
}

func TestAFlagThatTheLimitsLowerGetsAWarning(t *testing.T) {
	for args, want := range map[string]int{"": 0, "--snapshot-entries 0 --snapshot-bytes 1000": 0, "--snapshot-entries 9000000 --snapshot-bytes 900000000": 2} {
		o, err := parseOptions(strings.Fields(args), io.Discard)
		o.heap = 100 << 20
		if warnings := o.loweredFlags(o.limits(1 << 40)); err != nil || len(warnings) != want {
			t.Errorf("%q gives the warnings %q, want %d; error %v", args, warnings, want, err)
		}
	}
}

func TestAdvertiseCanContainTheNameOfTheMachine(t *testing.T) {
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	if o, err := parseOptions(strings.Fields("--listen :8000 --advertise {hostname}:8000"), io.Discard); err != nil || !strings.EqualFold(o.advertise, name+":8000") {
		t.Errorf("the node advertises %q, want %s:8000; error %v", o.advertise, name, err)
	}
}
