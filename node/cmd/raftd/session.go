package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/node/client"
)

// variableFlags are the flags of a session that a variable such as RAFTD_NODES can replace.
var variableFlags = []string{"nodes", "token-file", "tls-ca", "tls-cert", "tls-key"}

// session is a command that asks running nodes. The command adds its own flags, and then calls run or request.
type session struct {
	flags          *flag.FlagSet
	args           []string
	stdout, stderr io.Writer
	prepare        func() error // optional; runs after the command line is parsed, and before a timeout begins

	remote
	synonym  string // another name of --nodes, if the command has one
	json     bool
	timeout  time.Duration // a command may set another default
	operands []string
	dashes   int // number of operands before "--"; -1 without it

	client    *client.Client
	ctx       context.Context
	handshake atomic.Pointer[error] // why the last TLS handshake has failed
}

func newSession(command string, args []string, stdout, stderr io.Writer) *session {
	s := &session{flags: flag.NewFlagSet("raftd "+command, flag.ContinueOnError), args: args, stdout: stdout, stderr: stderr, timeout: 10 * time.Second}
	s.remote.flags(s.flags)
	for _, name := range variableFlags {
		s.flags.Lookup(name).Usage += "; env " + variableOf(name)
	}
	return s
}

// spellsNodes gives --nodes a second name.
func (s *session) spellsNodes(synonym string) {
	s.synonym = synonym
	s.flags.Var(s.flags.Lookup("nodes").Value, synonym, "alias for --nodes `URL`")
}

func (s *session) printsJSON() {
	s.flags.BoolVar(&s.json, "json", false, "print one JSON object per line")
}

func (s *session) isGiven(name string) (given bool) {
	s.flags.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

func (s *session) warn(err error) { fmt.Fprintf(s.stderr, "raftd: warning: %v\n", err) }

// request is run for a command that needs an answer within --timeout.
func (s *session) request(synopsis string, least, most int, do func(context.Context) error) error {
	s.flags.DurationVar(&s.timeout, "timeout", s.timeout, "how long to keep retrying")
	return s.run(synopsis, least, most, func() error {
		if s.timeout <= 0 {
			return misused("--timeout %v must be positive", s.timeout)
		}
		ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
		defer cancel()
		err := do(ctx)
		if client.OutcomeOf(err) == client.Unknown {
			return exitError{exitUnknown, err}
		}
		return err
	})
}

// run parses a command line with `least` to `most` operands, and executes the command.
func (s *session) run(synopsis string, least, most int, do func() error) error {
	err := s.parse()
	switch {
	case err != nil:
		return err
	case emptyFlag(s.flags) != "":
		return misused("--%s is empty: give it a value, or remove the flag", emptyFlag(s.flags))
	case len(s.operands) < least || len(s.operands) > most:
		return misused("usage: %s %s", s.flags.Name(), synopsis)
	}
	err = s.connect()
	if err != nil {
		return usageError{err}
	}
	defer s.client.Close()
	if s.prepare != nil {
		err = s.prepare()
	}
	if err == nil {
		err = do()
	}
	return s.explain(err)
}

// parse reads the command line. Beside an operand, -h may be a key or a value from a variable of a script, so it must not end in success.
func (s *session) parse() error {
	flags := s.takeOperands()
	if len(s.operands) == 0 {
		return parseCommand(s.flags, flags, s.stdout, s.stderr)
	}

	const advice = "put -- before arguments that start with a dash"
	err := parseCommand(s.flags, flags, io.Discard, s.stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return misused("-h and --help take no arguments, so nothing was done; %s", advice)
	case err != nil && s.dashes < 0 && strings.HasPrefix(err.Error(), flagNotKnown):
		return misused("%v; %s", err, advice)
	}
	return err
}

var flagWord = regexp.MustCompile(`^--?([a-zA-Z][^=]*)(=?)`)

// takeOperands returns the flags, which may stand before, between and after the operands. A negative number is an operand, and so is
// everything after "--".
func (s *session) takeOperands() (flags []string) {
	s.dashes = -1
	for i := 0; i < len(s.args); i++ {
		match := flagWord.FindStringSubmatch(s.args[i])
		switch {
		case s.args[i] == "--":
			s.dashes, s.operands = len(s.operands), append(s.operands, s.args[i+1:]...)
			return flags
		case match == nil:
			s.operands = append(s.operands, s.args[i])
			continue
		}
		flags = append(flags, s.args[i])
		if f := s.flags.Lookup(match[1]); f != nil && match[2] == "" && !isBool(f) && i+1 < len(s.args) {
			i++
			flags = append(flags, s.args[i])
		}
	}
	return flags
}

func (s *session) connect() error {
	nodesFlag := "nodes"
	if s.isGiven(s.synonym) {
		if s.isGiven("nodes") {
			return fmt.Errorf("--%s is an alias for --nodes: give only one of them", s.synonym)
		}
		nodesFlag = s.synonym
	}

	tokenGiven := s.isGiven("token")
	for _, name := range variableFlags {
		value, set := os.LookupEnv(variableOf(name))
		switch {
		case !set, s.isGiven(name):
		case name == "token-file" && tokenGiven, name == "nodes" && s.isGiven(s.synonym):
		case value == "":
			return fmt.Errorf("environment variable %s is empty: give it a value, or unset it", variableOf(name))
		case name == "token-file" && os.Getenv(tokenVariable) != "":
			return fmt.Errorf("environment variables %s and %s are mutually exclusive", tokenVariable, variableOf(name))
		default:
			_ = s.flags.Set(name, value) // a string is always valid
		}
	}

	err := s.readNodes(nodesFlag)
	if err == nil {
		s.tokens, err = mainTokens(s.token, s.tokenFile)
	}
	if err == nil && s.secure {
		s.currentTLS, err = s.reloadingTLS()
	}
	if err == nil {
		s.client, err = client.New(client.Config{Nodes: s.hosts, Tokens: s.tokens.read, CurrentTLS: s.currentTLS})
	}
	s.ctx = httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { s.handshake.Store(&err) },
	})
	return err
}

// explain adds to an error of the client what a user of the command line can do.
func (s *session) explain(err error) error {
	var e *client.Error
	if !errors.As(err, &e) {
		return err
	}
	handshake := s.handshake.Load()
	switch {
	case e.Unknown && e.Code != "http_400":
		return err // a refusal of the last attempt says nothing about the earlier ones
	case e.Status == http.StatusUnauthorized && e.Code != "http_401" && errors.Unwrap(e) == nil:
		return errors.New(tokenRefusal(len(s.tokens.tokens) > 0))
	case e.Code == "forbidden":
		return fmt.Errorf("permission denied: %s", e.Message)
	case e.Code == "http_400":
		return fmt.Errorf("%w; if the nodes require TLS, use https://, and pass the cluster's CA with --tls-ca", err)
	case e.Status == 0 && handshake != nil:
		return fmt.Errorf("%w%s", err, adviceFor(*handshake))
	}
	return err
}
