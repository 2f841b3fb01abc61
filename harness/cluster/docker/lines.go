package docker

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
)

// logTails are the numbers of lines at the end of a log that Lines tries first. For the option Since, the engine decodes the log from its
// beginning (tailFiles in daemon/logger/loggerutils of Moby), so each look would cost more than the one before.
var logTails = []string{"8", "128", "1024"}

func (in *inside) Lines(ctx context.Context, name string, after time.Time, each func(containers.Line)) error {
	found, err := in.inspected(ctx, name)
	if err != nil {
		return err
	}

	read := func(options client.ContainerLogsOptions, each func(containers.Line)) error {
		if err := in.readLog(ctx, found, options, each); err != nil {
			return fmt.Errorf("docker: read the log of %s: %w", name, late(err))
		}
		return nil
	}
	if after.IsZero() {
		return read(client.ContainerLogsOptions{}, each)
	}

	for _, tail := range logTails {
		var lines []containers.Line
		err := read(client.ContainerLogsOptions{Tail: tail}, func(line containers.Line) { lines = append(lines, line) })
		if err != nil || len(lines) == 0 {
			return err
		}
		if lines[0].At.After(after) { // more new lines may come before it
			continue
		}

		for _, line := range lines {
			if line.At.After(after) {
				each(line)
			}
		}
		return nil
	}

	since := after.Add(in.clockAhead(ctx) + 1)
	return read(client.ContainerLogsOptions{Since: since.UTC().Format(time.RFC3339Nano)}, each)
}

// readLog takes the options that select the lines.
func (in *inside) readLog(
	ctx context.Context, found container.InspectResponse, options client.ContainerLogsOptions, each func(containers.Line),
) error {
	ahead := in.clockAhead(ctx)
	options.ShowStdout = true
	options.ShowStderr = true
	options.Timestamps = true
	logs, err := in.c.engine.api.ContainerLogs(ctx, found.ID, options)
	if err != nil {
		return err
	}
	defer logs.Close()

	text := io.Reader(logs)
	if !found.Config.Tty { // with a TTY, stdout and stderr are one plain stream
		joined, write := io.Pipe()
		defer joined.Close()
		go func() {
			_, err := stdcopy.StdCopy(write, write, logs)
			write.CloseWithError(err)
		}()
		text = joined
	}

	for lines := bufio.NewReader(text); ; {
		line, err := lines.ReadString('\n')
		stamp, rest, _ := strings.Cut(strings.TrimRight(line, "\r\n"), " ")
		if at, invalid := time.Parse(time.RFC3339Nano, stamp); invalid == nil {
			each(containers.Line{At: at.Add(-ahead), Text: rest})
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
