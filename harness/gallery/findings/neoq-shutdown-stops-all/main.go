// This program starts two neoq workers as processes, and lets one of them call Shutdown.
// It exits with 1 if the other one then does not run a job. It needs the server programs of PostgreSQL.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/acaloiaro/neoq"
	backend "github.com/acaloiaro/neoq/backends/postgres"
	"github.com/acaloiaro/neoq/handler"
	"github.com/acaloiaro/neoq/jobs"
)

var (
	shutdown = flag.Bool("shutdown", true, "worker B calls Shutdown; otherwise it is killed")
	wait     = flag.Duration("wait", 70*time.Second, "how long to wait for a job; neoq announces pending jobs every minute")
	child    = flag.String("child", "", "be a worker, with PostgreSQL at this address")
	ctx      = context.Background()
)

func main() {
	flag.Parse()
	if *child != "" {
		work(*child)
		return
	}
	os.Exit(run())
}

func run() int {
	dir := must(os.MkdirTemp("", "neoq"))
	defer os.RemoveAll(dir)
	db, stop := postgres(dir)
	defer stop()

	client := connect(db)
	enqueue := func(id string) {
		fmt.Println("enqueued", id)
		must(client.Enqueue(ctx, &jobs.Job{Queue: "work", Payload: map[string]any{"id": id}}))
	}

	a := start("A", db)
	defer a.kill()
	enqueue("job-1")
	if !a.says("runs job-1") {
		panic("A does not work even alone")
	}

	b := start("B", db)
	if *shutdown {
		check(b.input.Close())
		check(b.cmd.Wait())
		fmt.Println("B has called Shutdown and ended")
	} else {
		b.kill()
		fmt.Println("B is killed")
	}

	enqueue("job-2")
	if a.says("runs job-2") {
		fmt.Println("OK: A still works")
		return 0
	}
	fmt.Printf("VIOLATION: after %v, A is alive, but has not run job-2\n", *wait)

	a.kill()
	a = start("the restarted A", db)
	defer a.kill()
	a.says("runs job-2")
	return 1
}

func connect(db string) neoq.Neoq {
	return must(neoq.New(ctx, neoq.WithBackend(backend.Backend), backend.WithConnectionString(url(db))))
}

// work runs jobs until the standard input closes.
func work(db string) {
	nq := connect(db)
	announced := make(chan struct{})
	check(nq.Start(ctx, handler.New("work", func(ctx context.Context) error {
		<-announced
		fmt.Println("runs", must(jobs.FromContext(ctx)).Payload["id"])
		return nil
	})))
	fmt.Println("is ready")
	close(announced)

	must(io.Copy(io.Discard, os.Stdin))
	nq.Shutdown(ctx)
}

type worker struct {
	name  string
	cmd   *exec.Cmd
	input io.Closer
	lines chan string
}

func start(name, db string) *worker {
	cmd := exec.Command(must(os.Executable()), "-child", db)
	cmd.Stderr = os.Stderr
	w := &worker{name: name, cmd: cmd, input: must(cmd.StdinPipe()), lines: make(chan string, 100)}
	output := bufio.NewScanner(must(cmd.StdoutPipe()))
	check(cmd.Start())

	go func() {
		defer close(w.lines)
		for output.Scan() {
			w.lines <- output.Text()
		}
	}()

	if !w.says("is ready") {
		panic(name + " does not start")
	}
	return w
}

// says prints the output of the worker, and reports whether the wanted line comes in time.
func (w *worker) says(want string) bool {
	timeout := time.After(*wait)
	for {
		select {
		case line, alive := <-w.lines:
			if !alive {
				panic(w.name + " has ended")
			}
			fmt.Println(w.name, line)
			if line == want {
				return true
			}
		case <-timeout:
			return false
		}
	}
}

func (w *worker) kill() {
	w.cmd.Process.Kill()
	w.cmd.Wait()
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
