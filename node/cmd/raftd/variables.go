package main

import (
	"flag"
	"os"
	"slices"
	"strconv"
	"strings"
)

// nodeVariableFlags are the flags that a node also takes from a variable, such as RAFTD_TOKEN_FILE. mainTokens reads RAFTD_TOKEN.
var nodeVariableFlags = []string{"open", "token-file", "tls-ca", "tls-cert", "tls-key"}

// flagsFromVariables returns the flags that the environment adds to the command line of a node. A flag that is given wins.
//
// The variable of any other flag is an error. A node that dropped RAFTD_JOIN would start a second cluster, and one that dropped
// RAFTD_RIGHTS_FILE would not have the rights that its operator means.
func flagsFromVariables(flags *flag.FlagSet, args []string) ([]string, error) {
	given, invalid := givenValues(flags, args)
	if invalid != nil {
		return nil, nil // parse explains the error, or prints the help
	}
	if os.Getenv(variableOf("nodes")) != "" && given["join"] == nil {
		return nil, misused("environment variable RAFTD_NODES is for client commands such as raftd get; this node would bootstrap a separate cluster instead of joining those nodes: add --join, or unset the variable")
	}

	var names, added []string
	flags.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	for _, name := range names {
		variable := variableOf(name)
		value, set := lookupVariable(variable)
		_, notBool := strconv.ParseBool(value)
		_, hasToken := os.LookupEnv(tokenVariable)

		switch {
		case !set, given[name] != nil, name == "token", name == "token-file" && given["token"] != nil:
		case !slices.Contains(nodeVariableFlags, name):
			return nil, misused("a node does not read the environment variable %s: use --%s, or unset the variable", variable, name)
		case value == "":
			return nil, misused("environment variable %s is empty: give it a value, or unset it", variable)
		case name == "open" && notBool != nil:
			return nil, misused("environment variable %s must be true or false", variable)
		case name == "token-file" && hasToken:
			return nil, misused("environment variables %s and %s are mutually exclusive", tokenVariable, variable)
		default:
			added = append(added, "--"+name+"="+value)
		}
	}
	return added, nil
}

// lookupVariable is os.LookupEnv without the RAFTD_PORT=tcp://… that Kubernetes sets for a Service with the name raftd.
func lookupVariable(name string) (value string, set bool) {
	value, set = os.LookupEnv(name)
	return value, set && !strings.HasPrefix(value, "tcp://")
}
