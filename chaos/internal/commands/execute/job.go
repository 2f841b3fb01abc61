package execute

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/harness"
	"raftlab/harness/cluster/kubernetes"
	"raftlab/internal/host/ownname"
)

const (
	// filesPrefix marks the log line that contains the run directory: its name, and its files as a zip archive in base64. The pod
	// uses its log, because Kubernetes keeps the log after the pod has ended.
	filesPrefix = "raftlab-files "
	errorPrefix = "raftlab: "
)

// executeAsJob executes the run in a pod, so that clients connect to the nodes without port forwarding. executeAsJob copies the run
// directory to this machine.
func executeAsJob(ctx context.Context, stdout io.Writer, p *launch.Plan) (result chaos.Result, err error) {
	result.Verdict = chaos.Environment
	result.ExitCode = verdict.ExitEnvironment
	j, err := kubernetes.CreateJob(ctx, p.Namespace, "raftlab-run-", p.Invocation().JobSpec())
	if err != nil {
		return result, err
	}
	defer func() {
		if err := j.Delete(); err != nil {
			fmt.Fprintf(stdout, "cannot delete the run's Job: %s\n", humanize.OneLine(err))
		}
	}()

	var dir *harness.RunDir
	var failed error
	code, err := j.Follow(ctx, func(line string) {
		if files, found := strings.CutPrefix(line, filesPrefix); found {
			dir, err = receive(p.Out, files, &result)
			failed = errors.Join(failed, err)
		} else if reason, found := strings.CutPrefix(line, errorPrefix); found {
			failed = errors.Join(failed, errors.New(reason))
		} else {
			fmt.Fprintln(stdout, line)
		}
	})

	if errors.Is(err, kubernetes.ErrPodDeleted) {
		code = verdict.ExitInterrupted
		err = nil
	} else if err != nil {
		code = verdict.ExitEnvironment
	}
	failed = errors.Join(failed, err)

	if dir != nil {
		conclude(stdout, p, dir, nil)
	} else if failed == nil {
		failed = errors.New("the run's pod exited without a result; `" + ownname.Command() + " clean --backend kubernetes` heals its faults")
	}
	if failed != nil {
		return result, exit.With(code, failed)
	}
	return result, nil
}

// send prints the run directory as one line of the pod's log.
func send(stdout io.Writer, dir *harness.RunDir) error {
	var files bytes.Buffer
	w := zip.NewWriter(&files)
	if err := errors.Join(w.AddFS(os.DirFS(dir.Dir())), w.Close()); err != nil {
		return err
	}
	_, err := fmt.Fprintf(stdout, "%s%s %s\n", filesPrefix, filepath.Base(dir.Dir()), base64.StdEncoding.EncodeToString(files.Bytes()))
	return err
}

// receive creates a local run directory from a line that `send` printed in the pod, and reads the result of the run.
func receive(out, line string, result *chaos.Result) (*harness.RunDir, error) {
	name, text, _ := strings.Cut(line, " ")
	archive, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil, err
	}
	dir, err := harness.CopyRunDir(out, name, files)
	if err != nil {
		return nil, err
	}
	if *result, err = verdict.ReadResult(dir.Dir()); err != nil {
		return dir, err
	}
	return dir, dir.Link(result.Verdict == chaos.Fail)
}
