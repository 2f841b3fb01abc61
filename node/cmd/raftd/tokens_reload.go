package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/reload"
	"raftlab/node/internal/server"
)

// The sources of a node have numbers: first nodeTokens.lists, and then the file of rights.
const (
	rightsNumber = 3
	sourceCount  = 4
)

func newInvalidFilesMetric() prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "raftd_token_files_invalid",
		Help: "Token or rights files that the node cannot load. Their tokens stop working after 10 seconds.",
	})
}

// watch reloads the files at the same times as server.TLS.Watch, until ctx ends.
func (n nodeTokens) watch(ctx context.Context, to *server.Tokens, logger *slog.Logger) {
	if !n.hasFiles() {
		return
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)

	for reload.Await(ctx, hangups) {
		audit.Ran(audit.TokenReload)
		n.reload(ctx, to, logger)
	}
}

func (n nodeTokens) hasFiles() bool {
	return n.lists[0].file+n.lists[1].file+n.lists[2].file+n.rights.file != ""
}

// reload reads the files again. An invalid file does not hold up the other files.
func (n *nodeTokens) reload(ctx context.Context, to *server.Tokens, logger *slog.Logger) {
	before := *n
	files, problems := n.readFiles(ctx)

	for i, since := range n.invalidSince {
		if !since.IsZero() && time.Since(since) >= reload.Grace {
			lost := n.withdraw(i, files)
			n.dropped[i] = n.dropped[i] || lost
		}
	}

	// Tokens may change places between files, so the files are first tried together. In the second round of single files, one can take a
	// token that another has given up in the first.
	together := *n
	for i, problem := range problems {
		if problem == nil {
			together = together.with(i, files)
		}
	}
	if together.check() == nil {
		*n = together
	} else {
		n.takeEachThatFits(files, problems)
		problems = n.takeEachThatFits(files, problems)
	}

	changes := n.changesSince(before)
	if len(changes) > 0 {
		_ = n.apply(to) // the tokens have passed check, or are a part of the old ones
		logger.Info("tokens replaced", "now", strings.Join(changes, ", "))
	}
	n.report(problems, logger)
	to.SetDropped(n.filesWithDroppedTokens())
}

// readFiles returns what the sources have now. A file with a problem has no token.
func (n nodeTokens) readFiles(ctx context.Context) (files nodeTokens, problems [sourceCount]error) {
	files = n
	for i, source := range n.lists {
		files.lists[i].tokens, problems[i] = source.readSettled(ctx)
	}
	files.rights.grants, problems[rightsNumber] = n.rights.read()
	return files, problems
}

// with returns n with one source of `files`.
func (n nodeTokens) with(source int, files nodeTokens) nodeTokens {
	if source == rightsNumber {
		n.rights.grants = files.rights.grants
	} else {
		n.lists[source].tokens = files.lists[source].tokens
	}
	return n
}

// check returns an error if the sources do not fit together.
func (n nodeTokens) check() error {
	trial := new(server.Tokens)
	_ = trial.Set([]string{"a node that has had a token"}, nil, nil, nil) // may lose all of them
	return n.apply(trial)
}

// takeEachThatFits takes each file without a problem that fits the tokens in use. It returns the problems with those of the other files.
func (n *nodeTokens) takeEachThatFits(files nodeTokens, problems [sourceCount]error) [sourceCount]error {
	for i := range problems {
		if problems[i] != nil {
			continue
		}

		candidate := n.with(i, files)
		problems[i] = candidate.check()
		if problems[i] == nil {
			*n = candidate
		}
	}
	return problems
}

// withdraw removes the tokens of a source that are not in its file, or have other rights there. It reports whether there were any.
func (n *nodeTokens) withdraw(source int, files nodeTokens) bool {
	if source == rightsNumber {
		before := len(n.rights.grants)
		n.rights.grants = slices.DeleteFunc(slices.Clone(n.rights.grants), func(old server.Grant) bool {
			return !slices.ContainsFunc(files.rights.grants, func(g server.Grant) bool { return g.Token == old.Token && reflect.DeepEqual(g, old) })
		})
		return len(n.rights.grants) < before
	}

	list := &n.lists[source]
	var kept []string
	for _, token := range list.tokens {
		if slices.Contains(files.lists[source].tokens, token) {
			kept = append(kept, token)
		} else {
			list.withdrawn = append(list.withdrawn, token)
		}
	}
	lost := len(kept) < len(list.tokens)
	list.tokens = kept
	return lost
}

func (n nodeTokens) filesWithDroppedTokens() (files []string) {
	for i, list := range n.lists {
		if n.dropped[i] {
			files = append(files, list.name+" "+list.file)
		}
	}
	if n.dropped[rightsNumber] {
		files = append(files, "--rights-file "+n.rights.file)
	}
	return files
}

// report notes, logs and counts the invalid files. An operator who corrects a file must see its next problem at once, so the log suppresses
// only repetitions of the same one.
func (n *nodeTokens) report(problems [sourceCount]error, logger *slog.Logger) {
	invalid := 0
	for i, problem := range problems {
		if problem == nil {
			n.invalidSince[i] = time.Time{}
			n.dropped[i] = false
			continue
		}

		invalid++
		if n.invalidSince[i].IsZero() {
			n.invalidSince[i] = time.Now()
		}

		content := "tokens"
		if i == rightsNumber {
			content = "rights"
		}
		logger.Error(fmt.Sprintf("cannot load the new %s; after %v, the old ones stop working and the node is unready until the file is valid", content, reload.Grace), "problem", problem)
	}
	n.invalidFiles.Set(float64(invalid))
}

// changesSince describes each source that has changed.
func (n nodeTokens) changesSince(old nodeTokens) (changes []string) {
	for i, source := range n.lists {
		if !slices.Equal(source.tokens, old.lists[i].tokens) {
			changes = append(changes, fmt.Sprintf("%s has %d", source.name, len(source.tokens)))
		}
	}

	sameGrant := func(a, b server.Grant) bool { return reflect.DeepEqual(a, b) }
	if !slices.EqualFunc(n.rights.grants, old.rights.grants, sameGrant) {
		changes = append(changes, fmt.Sprintf("--rights-file has %d", len(n.rights.grants)))
	}
	return changes
}
