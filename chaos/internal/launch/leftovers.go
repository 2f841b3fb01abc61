package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/kubernetes"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/internal/host/usercache"
)

// RemovalTimeout limits the removal of what killed runs have left.
const RemovalTimeout = 60 * time.Second

// RemoveLeftovers removes the containers and files of killed runs, and marks their faults as healed in the journals. The directory `out`
// contains the run directories. It returns a sentence about each run that may still be active, and the number of faults that are
// not healed because Docker does not answer.
func RemoveLeftovers(ctx context.Context, stdout io.Writer, out string) (kept []string, open int, err error) {
	removed, kept, err := docker.SweepAbandoned(ctx)
	noDocker := errors.Is(err, docker.ErrUnavailable)
	if noDocker {
		err = nil
	}
	errs := []error{err}
	SayRemoved(stdout, removed, ownerEnded)

	errs = append(errs, removeScratch(stdout))

	var remaining []string // runs that may be active, and runs with faults that could not be healed
	if !noDocker {
		remaining, err = docker.Runs(ctx)
		noDocker = err != nil
		errs = append(errs, err)
	}

	journals, err := fault.Journals(out)
	if err != nil {
		return kept, 0, usage("--out %q: %w", out, err)
	}
	for _, path := range journals {
		if slices.Contains(remaining, harness.RunID(filepath.Dir(path))) {
			continue
		}
		left, err := closeJournal(stdout, path, func(backend string) bool {
			endsWithItsNodes := backend == "process" || backend == "virtual"
			swept := backend != "kubernetes" && !noDocker
			return endsWithItsNodes || swept
		})
		open += left
		errs = append(errs, err)
	}
	return kept, open, errors.Join(errs...)
}

// removeScratch removes the temporary directories of killed runs.
func removeScratch(stdout io.Writer) error {
	abandoned, err := scratch.Abandoned()
	for _, dir := range abandoned {
		SayRemoved(stdout, []string{dir.Path()}, ownerEnded)
		err = errors.Join(err, dir.Close())
	}
	return err
}

// removeLeftovers cleans up after killed runs, before a new one starts. The later runs of a hunt in virtual time don't ask Docker again,
// because they start no container.
func (r *Request) removeLeftovers(ctx context.Context, stdout io.Writer) error {
	if r.Virtual() && prepared() {
		return removeScratch(stdout)
	}
	_, _, err := RemoveLeftovers(ctx, stdout, r.Out)
	return err
}

// imageInUse is the time after its last use in which a run may be about to create the containers of an image.
const imageInUse = time.Hour

// CleanCaches removes what runs keep for later runs: the user's cache, and the images that the lab has built.
func CleanCaches(ctx context.Context, stdout io.Writer) error {
	const why = ": no run uses this cache"
	entries, failed := usercache.Clean()
	SayRemoved(stdout, entries, why)

	for _, repository := range []string{projectcopy.Repository, containers.RaftdRepository, containers.AgentRepository} {
		images, err := docker.RemoveOldImages(ctx, repository, imageInUse)
		SayRemoved(stdout, images, why)
		if errors.Is(err, docker.ErrUnavailable) {
			break
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// CleanPods heals the faults that killed runs have left in pods, and records in the journals of these runs that the faults are
// healed.
func CleanPods(ctx context.Context, stdout io.Writer, out, namespace, powerOn, ended string) error {
	healed, kept, err := kubernetes.Clean(ctx, namespace, powerOn, ended)
	if err == nil && ended != "" && !slices.Contains(healed, ended) {
		err = fmt.Errorf("--run %s: no run with this name left faults in the pods", ended)
	}
	errs := []error{err}

	for _, run := range kept {
		fmt.Fprintln(stdout, "pods not healed:", run)
	}
	for _, run := range healed {
		fmt.Fprintf(stdout, "healed the pods of %s\n", run)
	}

	journals, err := fault.Journals(out)
	errs = append(errs, err)
	for _, journal := range journals {
		if slices.Contains(healed, harness.RunID(filepath.Dir(journal))) {
			_, err := closeJournal(stdout, journal, func(backend string) bool { return backend == "kubernetes" })
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

const ownerEnded = ": the process that created it has exited"

// SayRemoved prints a line for each removed object.
func SayRemoved(stdout io.Writer, removed []string, why string) {
	for _, what := range removed {
		fmt.Fprintf(stdout, "removed %s%s\n", what, why)
	}
}

// closeJournal marks the open faults in the journal of a killed run as healed, if `healed` returns true for their backend. The
// result `left` is the number of faults that stay open because Docker does not answer.
func closeJournal(stdout io.Writer, path string, healed func(backend string) bool) (left int, err error) {
	run, err := scratch.Hold(filepath.Dir(path))
	if errors.Is(err, scratch.ErrInUse) {
		return 0, nil // the run is still active, and heals its faults itself
	}
	if err != nil {
		return 0, err
	}
	defer run.Release()

	open, err := fault.Unfinished(path)
	if err != nil || len(open) == 0 {
		return 0, err
	}

	var gone []fault.JournalEntry
	for _, e := range open {
		what := "its nodes no longer exist"
		switch {
		case healed(e.Backend):
			gone = append(gone, e)
			if e.Backend == "kubernetes" || e.Backend == "compose" {
				what = "it is healed now"
			}
		case e.Backend == "kubernetes":
			what = ownname.Command() + " clean --backend kubernetes heals it"
		default:
			left++
			what = "Docker is not responding; start Docker and run " + ownname.Command() + " clean again"
		}
		fmt.Fprintf(stdout, "%s: fault #%d %s on %s (%s) was not healed by the run; %s\n",
			filepath.Dir(path), e.Number, humanize.Fault(fmt.Sprint(e.Fault)), strings.Join(e.Nodes, " "), e.Backend, what)
	}

	if len(gone) == 0 {
		return left, nil
	}
	return left, fault.CloseIntents(path, gone)
}
