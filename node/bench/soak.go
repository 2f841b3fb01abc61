package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// soak sends writes to a cluster of raftd for a long time, and checks that the memory of the nodes does not grow without limit.
type soak struct {
	raftd       string
	dir         string
	writes      int
	keys        int
	connections int
	valueBytes  int
	slice       time.Duration // how long each load process runs

	work    string
	cluster *cluster
	done    int
	errors  int // writes without acknowledgement, for example during an election
	samples []reading
}

// reading contains the memory of each node, in bytes, at one moment.
type reading struct {
	at     time.Duration
	writes int
	rss    []int64
}

const soakUsage = `raftbench soak writes for a long time to three nodes of raftd, and checks that their memory does not grow.

  raftbench soak -raftd bin/raftd                        ten million writes on a thousand keys
  raftbench soak -raftd bin/raftd -writes 500000         a shorter run

The exit code is 1 if the memory of a node grew in the second half, or if an acknowledged write was lost.

`

func runSoak(ctx context.Context, args []string, stdout, stderr io.Writer) (err error) {
	s := &soak{}
	f := flag.NewFlagSet("soak", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() { fmt.Fprint(stderr, soakUsage); f.PrintDefaults() }
	f.StringVar(&s.raftd, "raftd", "", "path of raftd")
	f.StringVar(&s.dir, "dir", ".", "directory for temporary data, on a real disk")
	f.IntVar(&s.writes, "writes", 10_000_000, "stop after this number of acknowledged writes")
	f.IntVar(&s.keys, "keys", 1000, "number of keys")
	f.IntVar(&s.connections, "conns", 64, "connections")
	f.IntVar(&s.valueBytes, "value", 256, "size of each value in bytes")
	f.DurationVar(&s.slice, "slice", 20*time.Second, "time between two verifications of values")
	if err := f.Parse(args); err != nil {
		return err
	}
	switch {
	case f.NArg() > 0:
		return fmt.Errorf("bench: unexpected argument %q", f.Arg(0))
	case s.raftd == "":
		return errors.New("bench: the path of raftd is missing; use -raftd PATH")
	case s.writes < 1 || s.connections < 1 || s.keys < s.connections || s.slice < time.Second:
		return errors.New("bench: -writes and -conns must be at least 1, -keys at least -conns, -slice at least 1s")
	case s.valueBytes < valueBytesMin || s.valueBytes > replyBytesMax/4:
		return fmt.Errorf("bench: -value %d must be from %d to %d", s.valueBytes, valueBytesMin, replyBytesMax/4)
	}
	if s.raftd, err = filepath.Abs(s.raftd); err != nil {
		return err
	}
	if s.work, err = os.MkdirTemp(s.dir, "raftbench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.work)) }()
	if s.work, err = filepath.Abs(s.work); err != nil {
		return err
	}
	s.cluster, err = startRaftd(ctx, s.work, "raftd", s.raftd, false)
	defer s.cluster.kill()
	if err != nil {
		return err
	}
	return s.run(ctx, stdout)
}

func (s *soak) run(ctx context.Context, stdout io.Writer) error {
	fmt.Fprintf(stdout, "%d writes of %d bytes on %d keys over %d connections; three nodes (%s), default settings\n",
		s.writes, s.valueBytes, s.keys, s.connections, buildOf(s.raftd))
	fmt.Fprintln(stdout, "   time     writes  writes/s       RSS now, MiB      data, MiB")
	began := time.Now()
	for s.done < s.writes {
		from := time.Now()
		m, err := s.load(ctx, began)
		if ctx.Err() != nil && len(s.samples) > 0 {
			return errors.Join(fmt.Errorf("bench: interrupted after %d of %d writes", s.done, s.writes), s.checkMemory(stdout))
		}
		if err != nil {
			return err
		}
		s.done += m.Ops
		s.errors += m.Errors
		if m.Wrong > 0 {
			return fmt.Errorf("bench: after %d writes, %d of the verified keys do not have their last acknowledged value: %s", s.done, m.Wrong, m.FirstWrong)
		}
		fmt.Fprintf(stdout, "%6.0f s %10d  %8.0f  %16s  %13s\n", time.Since(began).Seconds(), s.done,
			float64(m.Ops)/time.Since(from).Seconds(), mebibytes(s.samples[len(s.samples)-1].rss), mebibytes(s.sizes()))
	}
	return s.checkMemory(stdout)
}

// load runs a load process for one slice, and reads the memory of the nodes during the load.
func (s *soak) load(ctx context.Context, began time.Time) (*measured, error) {
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return nil, err
	}
	sampled, done := make(chan error, 1), make(chan struct{})
	go func() {
		ticker := time.NewTicker(time.Second / 4)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				_ = s.sample(began) // if a node has ended, the last call also returns the error
			case <-done:
				sampled <- s.sample(began)
				return
			}
		}
	}()
	m, err := s.cluster.load(ctx, leader, load{
		Protocol: speakRaftdHTTP, Op: opPut, Connections: s.connections, Keys: s.keys, ValueBytes: s.valueBytes, Measure: s.slice, Verify: 200,
	})
	close(done)
	if err != nil {
		err = fmt.Errorf("bench: load: %w", err)
	}
	return m, errors.Join(err, <-sampled)
}

func (s *soak) sample(began time.Time) error {
	m := reading{at: time.Since(began), writes: s.done}
	for _, p := range s.cluster.members {
		if err := p.ended(); err != nil {
			return err
		}
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
		if err != nil {
			return err
		}
		m.rss = append(m.rss, int64(field(status, "VmRSS:", 1))<<10)
	}
	s.samples = append(s.samples, m)
	return nil
}

// sizes returns the size of each node's data directory in bytes.
func (s *soak) sizes() []int64 {
	var all []int64
	for _, p := range s.cluster.members {
		var size int64
		filepath.WalkDir(filepath.Join(s.work, p.name), func(_ string, d os.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				if info, err := d.Info(); err == nil {
					size += info.Size()
				}
			}
			return nil
		})
		all = append(all, size)
	}
	return all
}

// In the second half of the run, the peak memory of a node may be at most growthMax times its peak in the first half. The factor
// is above 1, because peaks vary with the garbage collector.
const growthMax = 1.10

// checkMemory compares the peak memory of each node in both halves of the run. Memory may grow in the first half, because
// caches and logs fill, but must not grow further in the second half.
func (s *soak) checkMemory(stdout io.Writer) error {
	half := s.samples[len(s.samples)-1].at / 2
	first, second := make([]int64, len(s.cluster.members)), make([]int64, len(s.cluster.members))
	for _, m := range s.samples {
		peak := first
		if m.at > half {
			peak = second
		}
		for i, rss := range m.rss {
			peak[i] = max(peak[i], rss)
		}
	}
	fmt.Fprintf(stdout, "%d writes acknowledged, %d without acknowledgement\n", s.done, s.errors)
	fmt.Fprintf(stdout, "peak RSS, MiB: first half %s, second half %s; %d readings of %d nodes over %.0f s\n",
		mebibytes(first), mebibytes(second), len(s.samples), len(first), s.samples[len(s.samples)-1].at.Seconds())
	for i := range first {
		if float64(second[i]) > growthMax*float64(first[i]) {
			return fmt.Errorf("bench: the memory of %s grew: the peak was %s MiB in the first half of the run and %s MiB in the second",
				s.cluster.members[i].name, mebibytes(first[i:i+1]), mebibytes(second[i:i+1]))
		}
	}
	fmt.Fprintln(stdout, "memory did not grow: in the second half, no peak was more than a tenth above the peak in the first half")
	return nil
}

func mebibytes(sizes []int64) string {
	var words []string
	for _, size := range sizes {
		words = append(words, fmt.Sprintf("%.0f", float64(size)/(1<<20)))
	}
	return strings.Join(words, " ")
}
