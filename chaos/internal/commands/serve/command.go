package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/host/scratch"
	"raftlab/internal/sets"
)

const (
	startTimeout = 60 * time.Second // for starting the live cluster
	endTimeout   = 30 * time.Second
)

// Command returns `raftlab serve`.
func Command(stdout io.Writer) *cobra.Command {
	var addr, runs, binary string
	var cluster int
	var open bool
	c := &cobra.Command{
		Use:   "serve",
		Short: "Browse and start runs in a web UI, or explore a live cluster",
		Long: `Serves a web UI for the runs and hunts in --out, from which you can also start new runs. With --cluster N, it starts N local
nodes, shows their live state, and lets you kill, pause or isolate them. The nodes stop when the server exits.

If --addr is reachable from other machines, the UI is read-only for every browser, including local ones.`,
		Example: `  raftlab serve --open
  raftlab serve --cluster 5   # with a live five-node cluster`,
		Args: cli.NoArguments,
		RunE: func(*cobra.Command, []string) error {
			if _, port, err := net.SplitHostPort(addr); err != nil {
				return exit.Usage("--addr %q must be host:port", addr)
			} else if _, err := strconv.ParseUint(port, 10, 16); err != nil {
				return exit.Usage("--addr %q: port %q must be from 0 to 65535; with port 0, serve uses a free port", addr, port)
			}
			if cluster == 0 && binary != "" {
				return exit.Usage("--binary needs --cluster")
			}
			if cluster != 0 {
				if err := launch.Within("cluster", cluster, 3, launch.NodesMax); err != nil {
					return err
				}
			}
			return serveRuns(stdout, addr, runs, binary, cluster, open)
		},
	}

	c.Flags().StringVar(&addr, "addr", "127.0.0.1:8090", "listen address")
	c.Flags().StringVar(&runs, "out", "runs", "parent directory of the runs")
	c.Flags().IntVar(&cluster, "cluster", 0, "also start a live cluster with this many nodes")
	c.Flags().StringVar(&binary, "binary", "", "node binary (default: raftd, built from the current source)")
	c.Flags().BoolVar(&open, "open", false, "open the page in the browser")
	return c
}

// serveRuns serves the web UI until an interrupt. With `nodes` above zero, it also starts a live cluster, and stops it at the end.
func serveRuns(stdout io.Writer, addr, runs, binary string, nodes int, open bool) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return fmt.Errorf("--addr %s: %w; use a local address and a free port, or 127.0.0.1:0 for any free port", addr, err)
	}
	defer listener.Close()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	at, _ := listener.Addr().(*net.TCPAddr)

	starter, err := newStarter(runs)
	if err != nil {
		return err
	}
	defer starter.Close()
	config := Config{Runs: runs, Loopback: at != nil && at.IP.IsLoopback(), Starter: starter}

	if nodes > 0 {
		cluster, end, err := startLiveCluster(ctx, binary, nodes)
		if err != nil {
			return err
		}
		defer end()
		config.Live = cluster
	}

	url := "http://" + listener.Addr().String() + "/"
	if nodes > 0 {
		url += "live"
	}
	fmt.Fprintf(stdout, "%s   (Ctrl-C stops the server)\n", url)

	server := &http.Server{Handler: New(config), ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { server.Close() }) // Shutdown would wait until all web pages with an event stream are closed
	if open {
		if err := cli.Open(url); err != nil {
			fmt.Fprintln(stdout, humanize.OneLine(err))
		}
	}
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// newStarter returns the form that starts runs. The first value of each field is its default.
func newStarter(runs string) (*Starter, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	names := []string{"default"} // the form selects the first
	for _, s := range scenarios.Runnable() {
		if !s.OnlyVirtual() {
			names = sets.With(names, s.Name)
		}
	}

	planted := []string{""}
	if _, err := mutants.ModuleRoot("."); err == nil { // offer the planted bugs only if the source code is available to build them
		all, err := mutants.All()
		if err != nil {
			return nil, err
		}
		for _, m := range all {
			planted = append(planted, m.ID)
		}
	}

	return &Starter{Command: []string{self, "run", "--out", runs}, Options: []Option{
		{Name: "scenario", Values: names}, {Name: "system", Flag: "--system", Values: launch.SystemNames()},
		{Name: "workload", Flag: "--workload", Values: launch.WorkloadNames()},
		{Name: "backend", Flag: "--backend", Values: []string{"auto", "docker", "process"}},
		{Name: "planted bug", Flag: "--mutant", Values: planted},
	}}, nil
}

// startLiveCluster starts the live cluster. The returned function stops the cluster.
func startLiveCluster(ctx context.Context, binary string, nodes int) (*LiveCluster, func(), error) {
	dir, err := scratch.Make()
	if err != nil {
		return nil, nil, err
	}

	if binary == "" {
		binary, err = launch.OwnRaftd(ctx, dir.Path())
	} else if _, missing := os.Stat(binary); missing != nil {
		err = fmt.Errorf("no raftd binary at %s: run `make build` or pass --binary", binary)
	}
	if err != nil {
		return nil, nil, errors.Join(err, dir.Close())
	}

	system := raftkv.New(raftkv.Options{Binary: binary})
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	cluster, err := process.Start(starting, system, process.Options{Nodes: nodes, Dir: dir.Path()})
	if err != nil {
		system.Close()
		return nil, nil, errors.Join(err, dir.Close())
	}

	shown := NewLiveCluster(cluster, system)
	if err := shown.Load(); err != nil {
		return nil, nil, errors.Join(err, cluster.Close(ctx), dir.Close())
	}
	return shown, func() {
		ending, cancel := context.WithTimeout(context.Background(), endTimeout)
		defer cancel()
		_, _ = shown.Heal(ending)
		shown.Close()
		_ = cluster.Close(ending)
		system.Close()
		dir.Close()
	}, nil
}
