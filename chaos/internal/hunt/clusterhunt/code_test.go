package clusterhunt

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
)

const coveredSource = `package db

func unused() { print() }
func (l *log) repair() { print() }
func write() {
	if err := a(); err != nil { return }
	if err := b(); err != nil { undo() }
	if err := c(); err != nil { log.Fatal(err) }
	if err := d(); err == nil { print() }
}
func serve() {
	if r := recover(); r != nil { undo() }
}
`

// profile has a block at each opening brace of coveredSource. Those in the lines `reached` have run.
func profile(reached ...int) string {
	text := "mode: set\n"
	for i, line := range strings.Split(coveredSource, "\n") {
		count := 0
		for _, n := range reached {
			if n == i+1 {
				count = 1
			}
		}
		if column := strings.Index(line, "{") + 1; column > 0 {
			text += fmt.Sprintf("example.com/db/db.go:%d.%d,%d.%d 1 %d\n", i+1, column, i+1, len(line)+1, count)
		}
	}
	return text
}

func TestTheSummaryListsTheCodeThatNoRunHasReachedWithRecoveryFirst(t *testing.T) {
	source := t.TempDir()
	if err := os.WriteFile(filepath.Join(source, "db.go"), []byte(coveredSource), 0o644); err != nil {
		t.Fatal(err)
	}
	_, dir, err := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Runs, h.Parallel = 2, 1
		h.Packages = func(context.Context) (map[string]string, error) {
			return map[string]string{"example.com/db": source}, nil
		}
		profiles := []string{profile(5, 11), profile(5, 6), profile(5)}
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			if err := os.WriteFile(filepath.Join(out, hunt.CoverageFile), []byte(profiles[0]), 0o644); err != nil {
				return verdict.Result{}, err
			}
			profiles = profiles[1:]
			return system(healthy).execute(ctx, file, out, 0)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	page := read(t, dir, summary.PageFile)
	for _, want := range []string{"2 of 4 functions, 3 of 9 blocks, and 1 of 3 error handlers", `| log.repair | example.com/db/db.go:4 | all of it |
| write | example.com/db/db.go:5 | error handling at line 7 |
| serve | example.com/db/db.go:11 | error handling at line 12 |
| unused | example.com/db/db.go:3 | all of it |
`} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

func TestWithoutCoverageTheSummarySaysWhatItWouldTake(t *testing.T) {
	s, dir, err := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Runs = 1 })
	if err != nil || s.Code != nil || !strings.Contains(read(t, dir, summary.PageFile), "--cover") {
		t.Errorf("%v: got %+v and the gaps %v", err, s.Code, s.Gaps)
	}
}
