package overlay

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"raftlab/internal/virtual/wire"
)

//go:embed _check/main.go
var checkSource []byte

// check tests the overlay with this Go, because a patch can fit a new release and still miss a new source of randomness.
func (t *toolchain) check(ctx context.Context) error {
	dir := filepath.Join(t.dir, "check")
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "main.go"), checkSource, 0o644),
		os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module check\n\ngo 1.27.0\n"), 0o644)); err != nil {
		return err
	}

	program := filepath.Join(dir, "program")
	if err := t.build(ctx, Program{Dir: dir, Package: "."}, program); err != nil {
		return err
	}

	first, errFirst := alone(program, 1, "GOGC=off")
	again, errAgain := alone(program, 1, "GOGC=1")
	other, errOther := alone(program, 2, "GOGC=off")
	err := errors.Join(errFirst, errAgain, errOther)
	repeats := first == again && first != other
	if err == nil && (!repeats || !strings.HasPrefix(first, "20m0s ")) {
		err = fmt.Errorf("one seed gave %q and %q, and another gave %q", first, again, other)
	}
	if err != nil {
		return fmt.Errorf("virtual time does not work with the Go in %s: %w", t.root, err)
	}
	return nil
}

// alone runs a program that uses neither files nor the network, and returns what it prints.
func alone(program string, seed int64, variable string) (output string, err error) {
	p, err := Start(program, []string{"check"}, []string{variable}, func(page *wire.Page) {
		page.Seed = seed
		page.Preempt = 10
		page.From = 1e18
		page.Now = 1e18
		page.In.Put(wire.Message{Op: wire.Setup, Data: []byte(filepath.Dir(program) + "\x00/\x00check\x00/check\x00")})
	})
	if err != nil {
		return "", err
	}

	for err = p.Await(); ; err = p.Continue() {
		for m := range p.Out.Take {
			output += string(m.Data)
		}
		p.From = p.Next
		p.Now = p.Next
		if err != nil || p.Next == 0 {
			break
		}
	}

	if exit, printed := p.End(syscall.SIGKILL); exit != 0 {
		return "", fmt.Errorf("the check has ended with code %d: %.300s", exit, printed)
	}
	return strings.TrimSpace(output), nil
}
