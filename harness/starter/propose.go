package starter

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/internal/sorted"
)

// Proposal describes the first test of a system.
type Proposal struct {
	System string // such as PostgreSQL
	Nodes  []string
	Others []string // services that are no nodes, but that an isolated node cannot reach either
	Port   int      // zero if the container has only one port, if the port is not known, or if the nodes have different ports
	Ports  string   // the ports of nodes that differ, such as db1=7001,db2=7002
	// Profile has the profiles that the project needs, separated by commas.
	Profile string
	Client  string // name of the file in harness/examples/clients
	// Prepare is the command that compiles the client, if it must be compiled.
	Prepare string
	// UsesLibrary means that the client is a template in which the user implements at first only get and put.
	UsesLibrary bool
	// Go and GoClient name the source of the nodes and of the client for the backend virtual, if it is known.
	Go, GoClient string
	// Environment has the variables of the client. A value can refer to variables of the compose file, such as ${PASSWORD}.
	Environment map[string]string
	// Missing has variables of the client whose values are in other files, with the variables of the containers, such as
	// SQL_PASSWORD=POSTGRES_PASSWORD.
	Missing []string
	// Known is false if the client only shows the protocol, because raftlab does not know the system.
	Known      bool
	NoFailover bool
	// Doubts has a sentence for each setting that the files do not decide. It says what Propose assumes, and how to change it.
	Doubts []string
	// Application is true if the project has no cluster. It then needs no client. Others are its services, and Nodes names its database, if any.
	Application bool
	// Users are the user's own services that use the nodes of a cluster. The project can then be tested as an application too.
	Users []string

	api           string // the text of the field http or grpc, if there is no client
	alternatives  string // the text of this field
	loadAt, sqlAt string // services for the examples in the section of an application
}

// Propose returns the settings for a project. It selects the nodes among the services, unless the user has named them.
func Propose(services []Service, named []string) (p Proposal, err error) {
	if len(named) == 0 && isApplication(services) {
		return proposeApplication(services), nil
	}
	nodes, doubt, err := chooseNodes(services, named)
	if err != nil {
		return p, err
	}
	k := kindOf(nodes[0])
	p = Proposal{System: k.name, Nodes: namesOf(nodes), Client: k.client, Known: k.name != unknown.name, Environment: map[string]string{}}
	for _, name := range namesOf(services) {
		if !slices.Contains(p.Nodes, name) {
			p.Others = append(p.Others, name)
		}
	}
	p.Users = namesOf(usersOf(nodes, services))
	if doubt != "" {
		p.Doubts = append(p.Doubts, doubt)
	}
	maps.Copy(p.Environment, k.fixed)
	p.chooseLogin(k, nodes)
	p.choosePorts(k, nodes)
	p.alternatives = alternativesFor(nodes)
	if slices.Contains(withoutFailover, nodes[0].imageName()) && !failsOver(nodes, services) {
		p.NoFailover = true
		if k.fixes != "" {
			p.Environment[k.fixes] = "yes"
		}
		if len(nodes) > 1 {
			p.Doubts = append(p.Doubts, "found nothing that promotes a replica to primary; if something does, delete "+
				strings.TrimSuffix("no-failover and "+k.fixes, " and "))
		}
	}
	return p, nil
}

// chooseLogin copies the first login whose password a node sets, or else the first of which a node sets anything. A replica may have
// none of these variables.
func (p *Proposal) chooseLogin(k kind, nodes []Service) {
	var values map[string]string
	for _, login := range k.logins {
		found, missing := lookUp(login, nodes)
		secret := found[k.secret] != "" || slices.ContainsFunc(missing, func(pair string) bool { return strings.HasPrefix(pair, k.secret+"=") })
		if secret || len(values)+len(p.Missing) == 0 {
			values, p.Missing = found, missing
		}
		if secret {
			break
		}
	}
	maps.Copy(p.Environment, values)
	if k.name != "Redis" || p.Environment[k.secret] != "" {
		return
	}
	if password := nodes[0].asWritten().password(); password != "" {
		p.Environment[k.secret], p.Missing = password, nil
	} else if len(p.Missing) == 0 && (passwordSetting.MatchString(nodes[0].settings()) || strings.Contains(nodes[0].Command, "--requirepass")) {
		p.Missing = []string{k.secret + "=requirepass"}
	}
}

// lookUp returns the variables of a login that have a value in the compose file, and those whose value is in another file. The images
// read the value of NAME from the file that NAME_FILE names.
func lookUp(login map[string]string, nodes []Service) (values map[string]string, missing []string) {
	values = map[string]string{}
	for name, variable := range sorted.All(login) {
		file := variable + "_FILE"
		for _, node := range nodes {
			node = node.asWritten()
			if value := node.Environment[variable]; value != "" {
				values[name] = value
			} else if slices.Contains(node.Hidden, variable) {
				missing = append(missing, name+"="+variable)
			} else if node.Environment[file] != "" || slices.Contains(node.Hidden, file) {
				missing = append(missing, name+"="+file)
			} else {
				continue
			}
			break
		}
	}
	return values, missing
}

// Program is the name of the client program in the folder of the user. It is also the name of its source, without the ending, if Prepare
// compiles it.
const Program = "raftlab-client"

// BuildClient is the command that compiles a client in Go.
const BuildClient = "go build -o " + Program + " " + Program + ".go"

// Unknown returns the proposal for a system that raftlab does not know, without its nodes.
func Unknown() Proposal { return Proposal{System: unknown.name, Client: unknown.client} }

// Write selects the language of the client: python or go. In go, there is only a client for HTTP.
func (p *Proposal) Write(language string) error {
	file, known := map[string]string{"python": p.Client, "go": "go/client.go"}[language]
	if !known {
		return fmt.Errorf("unknown language %q; use python or go", language)
	}
	if file != p.Client && p.Client != unknown.client {
		p.Known = false
	}
	p.Client = file
	if language == "go" {
		p.Prepare = BuildClient
	}
	return nil
}
