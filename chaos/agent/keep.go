//go:build linux

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/google/nftables"

	"raftlab/internal/backend/rules"
)

// socketPrefix begins the names of the abstract Unix sockets at which kept commands answer. An abstract socket belongs to the network
// namespace, like the rules of the command, and disappears with the process.
const socketPrefix = "@raftlab/"

// keep starts a command that reads from its standard input, such as shape, in a process of its own. The process lasts until
// `agent restore`, even if the lab ends. keep returns when the fault is in force.
func keep(name string, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	child := exec.Command(self, append([]string{"keeper", name}, args...)...)
	child.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // so that signals for this process do not reach it
	var stderr bytes.Buffer
	child.Stderr = &stderr
	stdout, err := child.StdoutPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		return err
	}

	if lines := bufio.NewScanner(stdout); lines.Scan() {
		return nil
	}
	err = child.Wait()
	said := strings.TrimSpace(strings.TrimPrefix(stderr.String(), "agent: "))
	if ended := (*exec.ExitError)(nil); errors.As(err, &ended) && ended.ExitCode() == exitUnsupported {
		return fmt.Errorf("%s: %w", said, errUnsupported)
	}
	return fmt.Errorf("%s: %s", args[0], said)
}

// runKeeper is the process that keep starts. Each line of a client is a line for the command, and the client gets the answer of the
// command. After the line "end", the client gets the result of the command, and the process ends.
func runKeeper(name string, args []string, ready io.Writer) error {
	socket, err := net.Listen("unix", socketPrefix+name)
	if err != nil {
		return err
	}
	defer socket.Close()

	stdin, ask := io.Pipe()
	answers, stdout := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := run(args, stdin, stdout)
		stdout.Close()
		done <- err
	}()

	lines := bufio.NewScanner(answers)
	if !lines.Scan() {
		return <-done
	}
	fmt.Fprintln(ready, lines.Text())

	for {
		client, err := socket.Accept()
		if err != nil {
			return err
		}
		question, _ := bufio.NewReader(client).ReadString('\n')
		if question == "end\n" {
			socket.Close()
			ask.Close()
			err := <-done
			fmt.Fprintln(client, strings.ReplaceAll(errorText(err), "\n", "; "))
			return err
		}
		if _, err := io.WriteString(ask, question); err == nil && lines.Scan() {
			fmt.Fprintln(client, lines.Text())
		}
		client.Close()
	}
}

// listening is the flag __SO_ACCEPTCON of the kernel, as /proc/net/unix shows it.
const listening = "00010000"

// kept returns the names of the kept commands in this network namespace.
func kept() (names []string, err error) {
	sockets, err := os.ReadFile("/proc/self/net/unix")
	for line := range strings.Lines(string(sockets)) {
		// The fields are number, references, protocol, flags, type, state, inode and path. Each connection has the path of its listener.
		fields := strings.Fields(line)
		if len(fields) == 8 && fields[3] == listening && strings.HasPrefix(fields[7], socketPrefix) {
			names = append(names, strings.TrimPrefix(fields[7], socketPrefix))
		}
	}
	slices.Sort(names)
	return names, err
}

// askKept returns an empty answer if the command has just ended.
func askKept(name, question string) (answer string, err error) {
	conn, err := net.Dial("unix", socketPrefix+name)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := fmt.Fprintln(conn, question); err != nil {
		return "", err
	}
	answer, err = bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(answer), err
}

// printKept prints the counters of each kept command.
func printKept(stdout io.Writer) error {
	names, err := kept()
	counters := map[string]json.RawMessage{}
	for _, name := range names {
		answer, failed := askKept(name, "")
		err = errors.Join(err, failed)
		if answer != "" {
			counters[name] = json.RawMessage(answer)
		}
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(stdout).Encode(counters)
}

// restore ends all kept commands, and then removes every rule of raftlab, also those of agents that were killed.
func restore(conn *nftables.Conn) error {
	names, err := kept()
	errs := []error{err}
	for _, name := range names {
		failed, err := askKept(name, "end")
		if err == nil && failed != "" {
			err = errors.New(failed)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("end %s: %w", name, err))
		}
	}
	return errors.Join(append(errs, rules.RemoveAll(conn))...)
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
