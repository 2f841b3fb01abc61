package kubernetes

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/links"
	"raftlab/internal/harness/control"
)

// kubectl runs the installed program kubectl, with the user's configuration and login plugins.
type kubectl struct {
	context   string // name of a context in kubectl's configuration; empty: the current context
	namespace string // empty: the namespace of the context
	inPod     bool   // kubectl uses the service account of the pod in which the lab runs
}

// namespaceFile contains the namespace of a pod that has a service account.
const namespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// connect reads the current context and namespace once, so that later changes of kubectl's configuration have no effect on
// the run.
func connect(ctx context.Context, k kubectl) (kubectl, error) {
	if _, err := exec.LookPath("kubectl"); err != nil {
		return k, fmt.Errorf("kubernetes: kubectl was not found; install it, or add its directory to PATH: %w", harness.ErrUnsupported)
	}

	var err error
	if k.context == "" {
		if k.context, err = k.run(ctx, nil, "config", "current-context"); err != nil {
			namespace, missing := os.ReadFile(namespaceFile)
			if missing != nil {
				return k, fmt.Errorf("%w; choose a context with kubectl config use-context", err)
			}
			k.namespace = cmp.Or(k.namespace, string(namespace))
			k.inPod = true
			return k, nil
		}
	}

	if k.namespace == "" {
		k.namespace, err = k.run(ctx, nil, "config", "view", "--minify", "--output", "jsonpath={..namespace}")
	}
	if k.namespace == "" {
		k.namespace = "default"
	}
	return k, err
}

func (k kubectl) command(args ...string) *exec.Cmd {
	if k.namespace != "" {
		args = append([]string{"--namespace", k.namespace}, args...)
	}
	if k.context != "" {
		args = append([]string{"--context", k.context}, args...)
	}
	return exec.Command("kubectl", args...)
}

// run returns the trimmed standard output of kubectl, even if kubectl fails. stdin may be nil.
func (k kubectl) run(ctx context.Context, stdin []byte, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := k.command(args...)
	cmd.Stdin = bytes.NewReader(stdin)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr

	wait, err := cluster.StartChild(cmd)
	if err == nil {
		stop := context.AfterFunc(ctx, func() { cmd.Process.Kill() })
		defer stop()
		err = wait()
	}
	if err != nil {
		err = failure(ctx, args, err, stderr.String())
	}
	return strings.TrimSpace(stdout.String()), err
}

// list returns the objects of a resource that match a selector. It returns an error if the namespace does not exist, because
// kubectl then reports only an empty list.
func list[T any](ctx context.Context, k kubectl, resource, selector string) ([]T, error) {
	text, err := k.run(ctx, nil, "get", resource, "--selector", selector, "--output", "json")
	var found struct{ Items []T }
	if err == nil {
		err = json.Unmarshal([]byte(text), &found)
	}
	if err != nil || len(found.Items) > 0 {
		return found.Items, err
	}
	namespace, unknown := k.run(ctx, nil, "get", "namespace", k.namespace, "--ignore-not-found", "--output", "name")
	if unknown == nil && namespace == "" { // unknown is not nil if the user has no permission to read the namespace
		err = fmt.Errorf("kubernetes: the namespace %s does not exist; kubectl get namespaces lists all namespaces", k.namespace)
	}
	return nil, err
}

// askKubelet returns nil if the kubelet on the machine of a running container answers. It requests the container's
// log, because the API server must fetch logs from the kubelet.
func (k kubectl) askKubelet(ctx context.Context, pod, container string) error {
	_, err := k.run(ctx, nil, "logs", pod, "--container", container, "--tail", "1")
	return err
}

// forbidden matches the reason of the API server for refusing a request of a user without the permission.
var forbidden = regexp.MustCompile(`User "[^"]*" cannot [^\n]*`)

// failure adds the arguments and the end of the standard error to the error of a kubectl call.
func failure(ctx context.Context, args []string, err error, stderr string) error {
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", control.ErrEnvironment, context.Cause(ctx))
	case errors.As(err, &exit) && exit.ExitCode() == links.AgentUnsupported:
		err = harness.ErrUnsupported
	}
	if missing := forbidden.FindString(stderr); missing != "" {
		return fmt.Errorf("kubernetes: you have no permission for this run: %s; "+
			"the role in harness/cluster/kubernetes/role.yaml grants it: %w", missing, err)
	}
	stderr = strings.TrimSpace(noise.ReplaceAllString(stderr, ""))
	return fmt.Errorf("kubernetes: kubectl %s: %w: %s", strings.Join(args, " "), err, stderr[max(0, len(stderr)-500):])
}

type stream struct {
	cmd    *exec.Cmd
	wait   func() error
	stdin  io.WriteCloser
	stdout io.ReadCloser
	stderr io.ReadCloser
	logged func(line string) // called for each log message; may be nil
}

func (k kubectl) stream(args ...string) (*stream, error) {
	s := &stream{cmd: k.command(args...)}
	var errs [3]error
	s.stdin, errs[0] = s.cmd.StdinPipe()
	s.stdout, errs[1] = s.cmd.StdoutPipe()
	s.stderr, errs[2] = s.cmd.StderrPipe()
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	var err error
	s.wait, err = cluster.StartChild(s.cmd)
	return s, err
}

func (s *stream) Write(b []byte) (int, error) { return s.stdin.Write(b) }
func (s *stream) CloseWrite() error           { return s.stdin.Close() }
func (s *stream) Close()                      { s.cmd.Process.Kill() }

// noise matches log messages of kubectl's libraries, and empty lines.
var noise = regexp.MustCompile(`(?m)^[IWE]\d{4} .*\n?|^\n`)

// Copy copies stdout, and stderr without its log messages. It returns the exit error of kubectl.
func (s *stream) Copy(stdout, stderr io.Writer) error {
	var copying sync.WaitGroup
	copying.Go(func() {
		for lines := bufio.NewScanner(s.stderr); lines.Scan(); {
			if !noise.Match(lines.Bytes()) {
				fmt.Fprintln(stderr, lines.Text())
			} else if s.logged != nil {
				s.logged(lines.Text())
			}
		}
	})
	io.Copy(stdout, s.stdout)
	copying.Wait()
	return s.wait()
}
