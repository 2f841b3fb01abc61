package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"raftlab/internal/text/plaintext"
	"raftlab/node/internal/reload"
	"raftlab/node/internal/server"
)

// tokenSource is a place from which raftd takes tokens with the same rights. A file or variable has one token in each line.
type tokenSource struct {
	name   string   // of the flag or the variable
	file   string   // empty if the tokens cannot change
	tokens []string // the last valid content

	withdrawn []string // what an invalid file has lost after reload.Grace
}

// mainTokens reads --token, --token-file or RAFTD_TOKEN. Without them, the source has no token.
func mainTokens(token, file string) (tokenSource, error) {
	variable, set := os.LookupEnv(tokenVariable)
	switch {
	case token != "" && file != "":
		return tokenSource{}, errors.New("--token and --token-file are mutually exclusive")
	case file != "":
		return openTokenFile("--token-file", file)
	case token != "":
		return tokenSource{name: "--token", tokens: []string{token}}, checkToken(token)
	case !set:
		return tokenSource{}, nil
	case variable == "":
		return tokenSource{}, fmt.Errorf("environment variable %s is empty: give it a value, or unset it", tokenVariable)
	}

	var err error
	source := tokenSource{name: "environment variable " + tokenVariable}
	source.tokens, err = source.parse(variable)
	return source, err
}

// openTokenFile returns a source without a token if the flag names no file.
func openTokenFile(flag, file string) (tokenSource, error) {
	source := tokenSource{name: flag, file: file}
	if file == "" {
		return source, nil
	}

	var err error
	source.tokens, err = source.read()

	if reload.IsPipe(file) {
		source.file = ""
	}
	return source, err
}

// read returns the tokens that the source has now.
func (s tokenSource) read() ([]string, error) {
	if s.file == "" {
		return s.tokens, nil
	}
	text, err := plaintext.ReadFile(s.file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name, err)
	}
	return s.parse(text)
}

func (s tokenSource) parse(text string) (tokens []string, err error) {
	for line := range strings.Lines(text) {
		token := strings.TrimSpace(strings.TrimPrefix(line, "\ufeff")) // cat leaves the byte order mark of a second file in the middle
		err := checkToken(token)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", s.name, err)
		case token == "":
		case !strings.HasSuffix(line, "\n") && s.isCutOff(token):
			return nil, fmt.Errorf("%s %s ends in the middle of a token; if the token is complete, add a trailing newline", s.name, s.file)
		default:
			tokens = append(tokens, token)
		}
	}

	if len(tokens) == 0 {
		return nil, fmt.Errorf("%s is empty", strings.TrimSpace(s.name+" "+s.file))
	}

	// Whoever comments out a token that has leaked must not create one that is easy to guess. A single token is no comment.
	looksLikeComment := func(token string) bool { return strings.HasPrefix(token, "#") }
	if len(tokens) > 1 && slices.ContainsFunc(tokens, looksLikeComment) {
		return nil, fmt.Errorf("%s has a line that starts with #; remove it, because every line is a token", s.name)
	}
	return tokens, nil
}

// isCutOff reports whether a text is only the beginning of a known token, as in a file whose writer has met a full disk.
func (s tokenSource) isCutOff(text string) bool {
	known := slices.Concat(s.tokens, s.withdrawn)
	begins := slices.ContainsFunc(known, func(token string) bool { return strings.HasPrefix(token, text) })
	return begins && !slices.Contains(known, text)
}

// settleTime is how long a changed file must stay the same before a node uses it. A writer may be half way through a token, and a node
// must not accept its first letters.
const settleTime = 100 * time.Millisecond

// readSettled is read for a file that a program may be writing.
func (s tokenSource) readSettled(ctx context.Context) ([]string, error) {
	for before := s.tokens; ; {
		tokens, err := s.read()
		if slices.Equal(tokens, before) {
			return tokens, err
		}
		before = tokens

		select {
		case <-time.After(settleTime):
		case <-ctx.Done():
			return s.tokens, nil
		}
	}
}

func checkToken(token string) error {
	if strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return errors.New("the token must be visible ASCII without spaces, because it is sent in an HTTP header")
	}
	return nil
}

// nodeTokens are the sources of a node.
type nodeTokens struct {
	lists  [3]tokenSource // for all rights, for applications, and for readers
	rights rightsSource

	invalidSince [sourceCount]time.Time // zero for a valid file
	dropped      [sourceCount]bool      // the file is invalid, and tokens have stopped working for this reason
	invalidFiles prometheus.Gauge
}

// readTokens reads the tokens of a node for the first time. A problem with a file is no usageError: the file may arrive in a moment, for
// example from a secrets agent at boot, and a service manager does not restart a node after a wrong command line.
func (o *options) readTokens() error {
	all, errAll := mainTokens(o.token, o.tokenFile)
	fromFile := o.tokenFile != "" && o.token == ""
	hasMain := fromFile || len(all.tokens) > 0
	switch {
	case errAll != nil && !fromFile:
		return usageError{errAll}
	case hasMain && o.open: // otherwise, the node would be open on the day on which its token is missing
		return misused("--open (RAFTD_OPEN) and %s are mutually exclusive: remove --open to require the token", all.name)
	case !hasMain && o.rightsFile != "":
		return misused("--rights-file requires --token-file; without it, every caller has full access")
	case !hasMain && o.appTokenFile+o.readTokenFile != "":
		return misused("--app-token-file and --read-token-file require --token-file; without it, every caller has full access")
	}

	app, errApp := openTokenFile("--app-token-file", o.appTokenFile)
	read, errRead := openTokenFile("--read-token-file", o.readTokenFile)
	rights, errRights := openRightsFile(o.rightsFile)
	err := cmp.Or(errAll, errApp, errRead, errRights)
	if err != nil {
		return err
	}

	o.tokenSources = nodeTokens{lists: [3]tokenSource{all, app, read}, rights: rights, invalidFiles: newInvalidFilesMetric()}
	o.tokens = new(server.Tokens)
	return o.tokenSources.apply(o.tokens)
}

// apply puts the tokens into use. Unlike server.Tokens.Set, it names the flags in its errors.
func (n nodeTokens) apply(to *server.Tokens) error {
	for i, first := range n.lists {
		for _, second := range n.lists[i+1:] {
			if slices.ContainsFunc(first.tokens, func(token string) bool { return slices.Contains(second.tokens, token) }) {
				return fmt.Errorf("%s and %s have the same token; they grant different permissions, so their tokens must differ",
					first.name, second.name)
			}
		}
	}

	err := to.Set(n.lists[0].tokens, n.lists[1].tokens, n.lists[2].tokens, n.rights.grants)
	if err != nil { // the lists have passed their checks
		return fmt.Errorf("--rights-file: %s", strings.TrimPrefix(err.Error(), "server: "))
	}
	return nil
}
