package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

// The kernel kills a child process when the thread that started the child ends (prctl(2), PR_SET_PDEATHSIG). The main
// goroutine starts all children, so it stays on the main thread.
func init() { runtime.LockOSThread() }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	err := dispatch(ctx, os.Args[1:])
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func dispatch(ctx context.Context, args []string) error {
	name := ""
	if len(args) > 0 {
		name = args[0]
	}
	f := flag.NewFlagSet(name, flag.ContinueOnError)
	switch name {
	case "load":
		return runLoad(ctx, os.Stdin, os.Stdout)
	case "soak":
		return runSoak(ctx, args[1:], os.Stdout, os.Stderr)
	case "prefix":
		return runPrefix(ctx, args[1:], os.Stdout, os.Stderr)
	case "bare":
		listen := f.String("listen", "127.0.0.1:0", "address")
		value := f.Int("value", 256, "size of each value in bytes")
		if err := f.Parse(args[1:]); err != nil {
			return err
		}
		return serveBare(ctx, *listen, *value)
	case "etcd":
		var m etcdMember
		f.StringVar(&m.name, "name", "", "name of this member")
		f.StringVar(&m.data, "data", "", "directory")
		f.StringVar(&m.client, "client", "", "address for clients")
		f.StringVar(&m.peer, "peer", "", "address for members")
		f.StringVar(&m.cluster, "cluster", "", "name=url of every member, separated by commas")
		if err := f.Parse(args[1:]); err != nil {
			return err
		}
		return serveEtcd(ctx, m)
	}
	o, err := parseOptions(args, os.Stderr)
	if err != nil {
		return err
	}
	return compare(ctx, o, os.Stdout, os.Stderr)
}
