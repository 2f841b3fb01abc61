package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/node/client"
)

// clientCommands use the Go client. For them, a variable such as RAFTD_NODES replaces each of the variableFlags.
var (
	clientCommands = []string{"raftd get", "raftd put", "raftd delete", "raftd list", "raftd watch", "raftd lock"}
	variableFlags  = []string{"nodes", "token-file", "tls-ca", "tls-cert", "tls-key"}
)

// session is one of the clientCommands. The command adds its own flags, and then calls run or request.
type session struct {
	flags          *flag.FlagSet
	args           []string
	stdout, stderr io.Writer
	prepare        func() error // optional; runs after the command line is parsed, and before a timeout begins

	remote
	json     bool
	timeout  time.Duration
	operands []string
	dashes   int // number of operands before "--"; -1 without it

	tokens    tokenSource
	client    *client.Client
	ctx       context.Context
	handshake atomic.Pointer[error] // why the last TLS handshake has failed
}

func newSession(command string, args []string, stdout, stderr io.Writer) *session {
	s := &session{flags: flag.NewFlagSet("raftd "+command, flag.ContinueOnError), args: args, stdout: stdout, stderr: stderr}
	s.remote.flags(s.flags, "nodes", "127.0.0.1:8000")
	s.flags.Lookup("nodes").Usage = "`host:port,...` or URLs of some or all nodes; may be given several times"
	for _, name := range variableFlags {
		s.flags.Lookup(name).Usage += "; also from " + variableOf(name)
	}
	return s
}

func (s *session) printsJSON() {
	s.flags.BoolVar(&s.json, "json", false, "print one JSON object in each line")
}

func (s *session) isGiven(name string) (given bool) {
	s.flags.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

func (s *session) warn(err error) { fmt.Fprintf(s.stderr, "raftd: warning: %v\n", err) }

// request is run for a command that needs an answer within --timeout.
func (s *session) request(synopsis string, least, most int, do func(context.Context) error) error {
	s.flags.DurationVar(&s.timeout, "timeout", 10*time.Second, "how long to try")
	return s.run(synopsis, least, most, func() error {
		if s.timeout <= 0 {
			return misused("--timeout %v must be above zero", s.timeout)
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
		return misused("--%s is empty: add a value, or remove the flag", emptyFlag(s.flags))
	case len(s.operands) < least || len(s.operands) > most:
		return misused("use %s %s", s.flags.Name(), synopsis)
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

	const advice = "put -- before operands that begin with a dash"
	err := parseCommand(s.flags, flags, io.Discard, s.stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return misused("-h and --help allow no operand, so nothing was done; %s", advice)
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
	tokenGiven := s.isGiven("token")
	for _, name := range variableFlags {
		value, set := os.LookupEnv(variableOf(name))
		switch {
		case !set || s.isGiven(name) || name == "token-file" && tokenGiven:
		case value == "":
			return fmt.Errorf("the variable %s is empty: give it a value, or unset it", variableOf(name))
		case name == "token-file" && os.Getenv(tokenVariable) != "":
			return fmt.Errorf("the variables %s and %s exclude each other", tokenVariable, variableOf(name))
		default:
			_ = s.flags.Set(name, value) // a string is always valid
		}
	}
	config, secure, err := s.addresses()
	if err == nil {
		s.tokens, err = mainTokens(s.token, s.tokenFile)
		config.Tokens = s.tokens.read
	}
	if err == nil && secure {
		config.CurrentTLS, err = s.reloadingTLS()
	}
	if err == nil {
		s.client, err = client.New(config)
	}
	s.ctx = httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { s.handshake.Store(&err) },
	})
	return err
}

// addresses reads --nodes. An address without a scheme uses TLS if another address or a flag asks for it.
func (s *session) addresses() (config client.Config, secure bool, err error) {
	var schemes []string
	for address := range strings.SplitSeq(s.url, ",") {
		address = strings.TrimSpace(address)
		if !strings.Contains(address, "://") {
			config.Nodes = append(config.Nodes, address)
			continue
		}
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || strings.TrimSuffix(address, "/") != u.Scheme+"://"+u.Host {
			return config, false, fmt.Errorf("--nodes %q must be like n1:8000, http://n1:8000 or https://n1:8000", address)
		}
		if u.Port() == "" {
			u.Host += map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
		}
		config.Nodes, schemes = append(config.Nodes, u.Host), append(schemes, u.Scheme)
	}
	for _, node := range config.Nodes {
		_, port, err := net.SplitHostPort(node) // client.New reports this error
		number, invalid := strconv.ParseUint(port, 10, 16)
		if err == nil && (invalid != nil || number == 0) {
			return config, false, fmt.Errorf("--nodes %q: the port must be a number from 1 to 65535", node)
		}
	}
	secure = slices.Contains(schemes, "https") || s.ca+s.cert+s.key != ""
	if secure && slices.Contains(schemes, "http") {
		return config, false, errors.New("--nodes has a URL with http://, but another URL or a --tls flag asks for TLS; use https://")
	}
	return config, secure, nil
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
		return fmt.Errorf("the node refused this token, because it has too few rights: %s", e.Message)
	case e.Code == "http_400":
		return fmt.Errorf("%w; if the nodes require TLS, use https://, and name the CA of the cluster with --tls-ca", err)
	case e.Status == 0 && handshake != nil:
		return fmt.Errorf("%w%s", err, adviceFor(*handshake))
	}
	return err
}
