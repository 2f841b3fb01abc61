package containers

import (
	"context"
	"net"
	"strings"
	"time"

	"raftlab/internal/text/mask"
)

// Masked returns containers whose logs and outputs have neither secrets nor colour codes. Each backend returns them from Inside.
func Masked(c Containers) Containers { return masked{c} }

type masked struct{ Containers }

func (m masked) Run(ctx context.Context, name string, args []string) (Output, error) {
	out, err := m.Containers.Run(ctx, name, args)
	return out.masked(), err
}

func (m masked) Lines(ctx context.Context, name string, after time.Time, each func(Line)) error {
	return m.Containers.Lines(ctx, name, after, func(line Line) {
		line.Text = mask.Plain(line.Text)
		each(line)
	})
}

func (m masked) Twin(ctx context.Context, name, dir string, paths []string) (Twin, error) {
	twin, err := m.Containers.Twin(ctx, name, dir, paths)
	if err != nil {
		return nil, err
	}
	return maskedTwin{twin}, nil
}

// Dial connects the lab to an Endpoint, through the network of the backend if it has its own.
func (m masked) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	own, has := m.Containers.(interface {
		Dial(ctx context.Context, network, address string) (net.Conn, error)
	})
	if has {
		return own.Dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

type maskedTwin struct{ Twin }

func (t maskedTwin) Open(ctx context.Context) (Shell, error) {
	shell, err := t.Twin.Open(ctx)
	if err != nil {
		return nil, err
	}
	return maskedShell{shell}, nil
}

type maskedShell struct{ Shell }

func (s maskedShell) Run(ctx context.Context, r Request) (Output, error) {
	out, err := s.Shell.Run(ctx, r)
	return out.masked(), err
}

// CutNote is the last line of a stream that has reached OutputMax.
const CutNote = "(the lab has not kept the rest)"

func (o Output) masked() Output {
	o.Stdout = maskedStream(o.Stdout)
	o.Stderr = maskedStream(o.Stderr)
	return o
}

// maskedStream drops the last word of a stream that was cut, because it may be the beginning of a secret.
func maskedStream(text string) string {
	if len(text) < OutputMax {
		return mask.Plain(text)
	}

	const wordMax = 1024
	text = mask.Plain(text)
	end := max(strings.LastIndexAny(text, " \n"), len(text)-wordMax, 0)
	return text[:end] + "\n" + CutNote
}
