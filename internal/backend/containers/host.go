package containers

import (
	"os"
	"sync/atomic"
)

// This file tells child processes, such as docker-compose, which engine the lab has found. By themselves, they would miss a rootless one.

const hostVariable = "DOCKER_HOST"

var (
	foundHost   atomic.Value // a string
	ownsProcess atomic.Bool
)

// OwnProcess lets the lab change the settings of the process. NoteHost then sets DOCKER_HOST, so that it reaches testcontainers and the
// user's scripts. Only a command may call it: the process of a library belongs to its user.
func OwnProcess() { ownsProcess.Store(true) }

// OwnsProcess reports whether OwnProcess was called.
func OwnsProcess() bool { return ownsProcess.Load() }

// ChosenHost returns DOCKER_HOST, unless NoteHost has set it.
func ChosenHost() string {
	host := os.Getenv(hostVariable)
	if ownsProcess.Load() && host == foundHost.Load() {
		return ""
	}
	return host
}

// NoteHost remembers the address of an engine that has answered, unless the user has set DOCKER_HOST. `tls` has the environment
// variables that belong to this address.
func NoteHost(host string, tls map[string]string) {
	_, isSet := os.LookupEnv(hostVariable)
	if isSet {
		return
	}

	foundHost.Store(host)
	if ownsProcess.Load() {
		for name, value := range tls {
			os.Setenv(name, value)
		}
		os.Setenv(hostVariable, host)
	}
}

// HostEnv returns the variable for a child process that talks to the engine. It belongs before the variables of the user, which then win.
func HostEnv() []string {
	host, isFound := foundHost.Load().(string)
	if !isFound {
		return nil
	}
	return []string{hostVariable + "=" + host}
}
