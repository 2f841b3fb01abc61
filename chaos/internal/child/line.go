package child

import (
	"strings"
	"sync"
)

// LastLine is a writer that keeps the last line that is not empty. Several goroutines may use it.
type LastLine struct {
	mu   sync.Mutex
	last string
	open string // the beginning of a line without its end
}

func (l *LastLine) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for line := range strings.SplitSeq(l.open+string(p), "\n") {
		if text := strings.TrimSpace(line); text != "" {
			l.last = text
		}
		l.open = line
	}
	return len(p), nil
}

func (l *LastLine) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}
