package huntcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apphunt"
	"raftlab/chaos/internal/hunt/clusterhunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/internal/host/scratch"
)

// here executes the hunt on this machine. It completes h.Hunt with the functions that execute a run in a child process. The first
// run compiles the programs into a temporary directory, which all later runs share.
func (h *options) here(ctx context.Context, stdout io.Writer, p *launch.Plan) (summary.Summary, error) {
	built, err := scratch.Make()
	if err != nil {
		return summary.Summary{}, err
	}
	defer built.Close()

	terminal := console.New(stdout)
	defer terminal.End()
	h.Say = terminal.Line
	if services := p.ImageServices(); len(services) > 0 {
		h.Say("Docker builds or pulls the images for " + humanize.List(services) + " first; this can take minutes the first time")
	}
	if p.Application() || p.Folder() != nil {
		h.Folder = execute.FixedSystem(p)
	}
	h.ReplayFlags = p.ReplayFlags()
	h.Earlier = saved.EarlierHunts(h.out)
	h.Functions = strings.Fields(strings.ReplaceAll(p.Functions, ",", " "))

	// The copies of an application can overload the machine, so their number follows its load.
	if p.Application() {
		gauge := apphunt.StartResourceMonitor(os.DirFS("/"))
		defer gauge.Stop()
		h.Busy = gauge.BusyShare
		if h.Parallel == 0 {
			h.Room = func() (int, string) {
				return gauge.ParallelRunsMax(execute.UsualParallel(p), runtime.GOMAXPROCS(0), !p.Virtual())
			}
		}
		if terminal.Live {
			h.Status = terminal.Overwrite
		}
	}
	h.Parallel = cmp.Or(h.Parallel, execute.UsualParallel(p))

	h.Overloaded = overload.Now
	if p.Cover {
		h.Packages = p.GoPackages
	}

	variables := func(within time.Duration) []string {
		return []string{launch.BuiltVariable + "=" + built.Path(), child.FaultsVariable + "=" + within.String()}
	}
	pool := execute.NewPool(variables(0)...) // in virtual time, the schedule has the limit
	defer pool.Close()

	if p.Folder() != nil {
		h.Pack = execute.Packer(ctx, p, h.out)
	}
	keepPrograms := sync.OnceFunc(func() {
		if err := launch.KeepPrograms(built.Path(), h.Dir); err != nil {
			h.Say("could not keep the binaries: " + humanize.OneLine(err))
		}
	})

	// executeAs is one run of the hunt. `within` limits its faults, and `first` holds until the run without faults has passed.
	first := true
	executeAs := func(ctx context.Context, model, file, out string, within time.Duration) (r verdict.Result, err error) {
		request := h.request
		request.Model = model
		request.Scenario = ""
		request.Seed = ""
		request.ScheduleFile = file
		request.Out = out
		if p.Application() {
			h.giveBaseline(&request)
		}

		fresh := execute.FreshChild(variables(within)...)
		switch {
		case first || !p.Virtual(): // the first run compiles, on all cores
			r, err = inChild(ctx, request, fresh)
		case p.Application():
			child.OnOneCore(func() { r, err = inChild(ctx, request, fresh) })
		default:
			r, err = inChild(ctx, request, pool.Run)
		}

		if r.Verdict == chaos.Fail && !p.Application() {
			keepPrograms()
		}
		if first && r.Dir != "" && r.Verdict != chaos.Pass && !r.Interrupted { // the nodes may have the wrong arguments
			for _, line := range p.CommandLines() {
				h.Say("node    " + line)
			}
			if p.Virtual() && p.Application() {
				h.Say("virtual time may be the cause; if the project works in containers, hunt without --backend virtual")
			}
		}
		return r, err
	}

	h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
		return executeAs(ctx, h.request.Model, file, out, within)
	}
	h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
		return h.Execute(child.Answering(ctx, guide), file, out, 0)
	}
	if h.request.Model == "" {
		h.ExecuteAs = executeAs
	}

	// Only a run in virtual time can stop at an exact moment, or be repeated in real time.
	if p.Virtual() {
		h.ExecuteUntil = func(ctx context.Context, stopAt time.Duration, file, out string) (verdict.Result, error) {
			request := h.request
			request.Scenario = ""
			request.Seed = ""
			request.ScheduleFile = file
			request.Out = out
			request.StopAt = stopAt
			return inChild(ctx, request, pool.Run)
		}
		h.Replay = func(ctx context.Context, run, out string) (verdict.Result, error) {
			if err := p.OrdinaryCopy(ctx); err != nil {
				return verdict.Result{}, err
			}
			return replayOrdinary(ctx, run, out, p.Asked.Texts)
		}
	}

	// The run without faults shows the real nodes and what they support, so the hunt draws its runs only after it.
	h.SpaceAfter = func(calm verdict.Result) (*swarm.Space, string, error) {
		p, err := launch.Resolve(h.request) // again, because the first run has built what the questions to the backend may need
		if err != nil {
			return nil, "", err
		}
		first = false

		space, err := p.Space(&calm, h.faults)
		if err != nil {
			return nil, "", err
		}
		exclusive, err := p.Exclusive(ctx)
		return space, exclusive, errors.Join(err, launch.MarkPrepared(built.Path()))
	}

	if p.Application() {
		return apphunt.Run(ctx, h.Hunt)
	}
	return clusterhunt.Run(ctx, h.Hunt)
}

// inChild executes one run of the hunt. A run that has a directory has its error in its verdict, which the hunt judges like any other.
func inChild(ctx context.Context, request launch.Request, runner execute.ChildRunner) (verdict.Result, error) {
	result, err := execute.InChild(ctx, request, runner)
	if result.Dir != "" {
		return result, nil
	}
	return result, err
}

// replayOrdinary repeats a run from virtual time once, with ordinary builds. `secrets` is launch.Request.Texts, which no saved run has.
func replayOrdinary(ctx context.Context, run, out string, secrets map[string]string) (verdict.Result, error) {
	f, err := saved.Read(run)
	if err == nil {
		err = f.Vary(true, "", "")
	}
	if err != nil {
		return verdict.Result{}, err
	}

	request := f.Request(filepath.Join(run, chaos.ExecutedFile), f.Settings.Nodes, f.Settings.Clients, out)
	request.Texts = secrets
	return inChild(ctx, request, execute.FreshChild())
}
