package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/suggest"
)

// list is a flag that can be repeated. Its value is separated by commas.
type list struct {
	to  *string
	set bool
}

func (l *list) String() string {
	if l.to == nil { // pflag calls String on a zero value
		return ""
	}
	return *l.to
}
func (*list) Type() string { return "string" }

func (l *list) Set(text string) error {
	if l.set && text != "" {
		text = *l.to + "," + text
	}
	*l.to, l.set = text, true
	return nil
}

// port is the flag --port: one port for all nodes, or a port for each name or pattern, such as db*=5432,etcd*=2379.
type port struct{ s *settings }

func (p port) String() string {
	if p.s == nil { // pflag calls String on a zero value
		return "0"
	}
	return cmp.Or(p.s.Ports, strconv.Itoa(p.s.Port))
}

func (port) Type() string { return "port" }

func (p port) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err == nil {
		text = ""
	} else if _, err := portsOf(text); err != nil {
		return err
	}
	p.s.Port, p.s.Ports = n, text
	return nil
}

// portsOf parses the ports of some nodes, such as db*=5432,etcd*=2379.
func portsOf(text string) (map[string]int, error) {
	ports := map[string]int{}
	for _, pair := range strings.Split(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		n, err := strconv.ParseUint(value, 10, 16)
		if _, invalid := path.Match(name, ""); err != nil || n == 0 || name == "" || invalid != nil {
			return nil, fmt.Errorf("%q is neither a port nor a port for some nodes, such as db*=5432", pair)
		}
		if ports[name] != 0 {
			return nil, fmt.Errorf("%s has two ports", name)
		}
		ports[name] = int(n)
	}
	return ports, nil
}

// composeOptions returns the options that select the compose project and its nodes.
func (o *options) composeOptions() compose.Options {
	c := compose.Options{Project: o.Project, Port: o.Port}
	if o.Ports != "" {
		c.Ports, _ = portsOf(o.Ports) // the flag has checked the text
	}
	if _, err := os.Stat(o.Compose); err == nil { // a path that contains a comma
		c.File = o.Compose
	} else if o.Compose != "" {
		c.Files = strings.Split(o.Compose, ",")
	}
	if o.Profile != "" {
		c.Profiles = strings.Split(o.Profile, ",")
	}
	if o.Services != "" {
		c.Nodes = strings.Split(o.Services, ",")
	}
	if f := o.adapter.folder; f != nil {
		c.Env, c.Build = f.Env(), true
	}
	return c
}

// fitsProject returns an error if the compose project is not valid, or if it lacks a node or service that a flag or the schedule names.
// Without docker compose, or without Docker, it checks nothing, because the run reports this.
func (o *options) fitsProject(what string) error {
	project := o.composeOptions()
	nodes := project.Nodes
	project.Nodes = nil
	services, err := compose.Services(context.Background(), project)
	if errors.Is(err, harness.ErrUnsupported) || errors.Is(err, docker.ErrUnavailable) {
		return nil
	}
	if err != nil {
		return usage("%w", err)
	}
	for _, name := range nodes {
		if _, err := (docker.Adoption{Services: []string{name}}).Select(services); errors.Is(err, harness.ErrOption) {
			return usage("--nodes: service %q is not in the %s; %s", name, strings.TrimSpace("compose project "+project.Project), suggest.Hint(name, services, ""))
		} else if err != nil {
			return usage("--nodes: %w", err)
		}
	}
	for name := range project.Ports {
		if !names(name, services) {
			return usage("--port: service %q is not in the compose project; %s", name, suggest.Hint(name, services, ""))
		}
	}
	for _, event := range o.schedule.Events {
		for _, name := range event.Fault.Target.Names() {
			if !names(name, services) {
				return usage("%s: %s: service %q is not in the compose project; %s", what, event, name, suggest.Hint(name, services, ""))
			}
		}
	}
	return nil
}

// names reports whether a name or pattern selects a service, or one container of a service, such as db-2.
func names(name string, services []string) bool {
	return slices.ContainsFunc(services, func(service string) bool {
		match, _ := path.Match(name, service)
		number, ofService := strings.CutPrefix(name, service+"-")
		_, err := strconv.Atoi(number)
		return match || ofService && err == nil
	})
}
