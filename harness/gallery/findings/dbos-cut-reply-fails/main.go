// This program cuts off one reply of PostgreSQL: that to the query with which DBOS begins the second step of a workflow.
// It exits with 1 if the workflow then fails for good. It needs the server programs of PostgreSQL.
package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
)

var reset = flag.Bool("reset", false, "end the connection with a reset, instead of an orderly close")

var betweenSteps, wasCut atomic.Bool

func main() {
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Printf("unexpected argument %q; the only option is -reset\n", flag.Arg(0))
		os.Exit(2)
	}
	os.Exit(run())
}

func run() int {
	dir := must(os.MkdirTemp("", "dbos"))
	defer os.RemoveAll(dir)
	db, stop := postgres(dir)
	defer stop()

	worker := start(proxy(db))
	_, err := must(dbos.RunWorkflow(worker, order, "order-1", dbos.WithWorkflowID("order-1"))).GetResult()
	dbos.Shutdown(worker, time.Second)
	if !wasCut.Load() {
		fmt.Println("UNKNOWN: no reply was cut off")
		return 2
	}
	if err == nil {
		fmt.Println("OK: order-1 has completed")
		return 0
	}
	fmt.Println("order-1 fails:", err)

	worker = start(db)
	defer dbos.Shutdown(worker, time.Second)
	workflow := must(dbos.RetrieveWorkflow[string](worker, "order-1"))
	status := must(workflow.GetStatus()).Status
	if status != dbos.WorkflowStatusError { // DBOS recovers no workflow from that state
		fmt.Println("UNKNOWN: after a restart of the worker, order-1 is", status)
		return 2
	}
	fmt.Println("VIOLATION: after a restart of the worker, order-1 is", status)
	return 1
}

func start(db string) dbos.Context {
	logger := slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelWarn}))
	ctx := must(dbos.NewContext(context.Background(), dbos.Config{AppName: "app", DatabaseURL: url(db), Logger: logger}))
	dbos.RegisterWorkflow(ctx, order)
	check(dbos.Launch(ctx))
	return ctx
}

func order(ctx dbos.Context, id string) (string, error) {
	step := func(state string) (string, error) {
		return dbos.RunAsStep(ctx, func(context.Context) (string, error) {
			fmt.Println(id, "is", state)
			return state, nil
		}, dbos.WithStepMaxRetries(3))
	}

	if _, err := step("paid"); err != nil {
		return "", err
	}
	betweenSteps.Store(true)
	return step("shipped")
}

// proxy returns another address of the database.
func proxy(db string) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() {
		for {
			go relay(must(l.Accept()).(*net.TCPConn), db)
		}
	}()
	return l.Addr().String()
}

// relay passes everything on, except the end of the first reply between the steps that has the status of the workflow.
func relay(client *net.TCPConn, db string) {
	defer client.Close()
	server, err := net.Dial("tcp", db)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		io.Copy(server, client)
		server.Close()
	}()

	buffer := make([]byte, 1<<16)
	for {
		n, err := server.Read(buffer)
		head, _, hasStatus := bytes.Cut(buffer[:n], []byte("PENDING"))
		if hasStatus && betweenSteps.Load() && !wasCut.Swap(true) {
			fmt.Println("the connection ends in the middle of a reply")
			client.Write(head)
			if *reset {
				check(client.SetLinger(0))
			}
			return
		}

		client.Write(buffer[:n])
		if err != nil {
			return
		}
	}
}

// postgres starts a server on loopback with its files in dir, and returns its address.
func postgres(dir string) (addr string, stop func()) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	addr = l.Addr().String()
	l.Close()
	_, port, _ := net.SplitHostPort(addr)
	check(os.Chmod(dir, 0o777))
	data := filepath.Join(dir, "data")
	ctl := func(args ...string) {
		program := "pg_ctl"
		if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/pg_ctl"); len(debian) > 0 {
			program = debian[0]
		}
		args = append([]string{program, "-D", data}, args...)
		if os.Getuid() == 0 { // PostgreSQL refuses to run as root
			args = append([]string{"runuser", "-u", "postgres", "--"}, args...)
		}
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			panic(fmt.Sprintf("%v: %v\n%s", args, err, out))
		}
	}
	ctl("init", "-o", "-U postgres -A trust -E UTF8 --no-sync")
	ctl("start", "-l", filepath.Join(dir, "log"), "-o", "-h 127.0.0.1 -k '' -p "+port)
	return addr, func() { ctl("stop", "-m", "immediate") }
}

func url(addr string) string { return "postgres://postgres@" + addr + "/postgres?sslmode=disable" }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
