package starter

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"raftlab/harness/suggest"
)

// kind is a type of system that a client in harness/examples/clients can use.
type kind struct {
	name   string
	images []string // last part of the image name, without the tag
	port   int      // for clients
	client string
	env    map[string][]string // variables of the client, with the variables of the containers from which they get their values
	fixed  map[string]string   // other variables of the client
	fixes  string              // variable of the client that says that the primary never changes, if the client needs it to answer `status`
	helper bool                // often only a part of another system, for example etcd for Patroni
}

// The variables are those of docker-entrypoint.sh in github.com/docker-library/postgres and github.com/MariaDB/mariadb-docker, and of the compose
// files in github.com/bitnami/containers and github.com/patroni/patroni.
var kinds = []kind{
	{name: "PostgreSQL", port: 5432, client: "sql.py",
		images: []string{"postgres", "postgresql", "postgresql-repmgr", "patroni", "spilo", "postgis", "timescaledb", "pgvector"},
		env: map[string][]string{"SQL_USER": {"POSTGRES_USER", "POSTGRESQL_USERNAME", "PATRONI_SUPERUSER_USERNAME"},
			"SQL_PASSWORD": {"POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD", "PATRONI_SUPERUSER_PASSWORD"},
			"SQL_DATABASE": {"POSTGRES_DB", "POSTGRESQL_DATABASE"}}},
	{name: "MySQL", port: 3306, client: "sql.py", images: []string{"mysql", "mysql-server", "mariadb", "mariadb-galera", "percona-server", "percona-xtradb-cluster"},
		env:   map[string][]string{"SQL_PASSWORD": {"MYSQL_ROOT_PASSWORD", "MARIADB_ROOT_PASSWORD"}},
		fixed: map[string]string{"SQL": "mysql"}, fixes: "SQL_FIXED"},
	{name: "Redis", port: 6379, client: "redis.py", images: []string{"redis", "valkey", "redis-cluster", "valkey-cluster", "keydb", "redis-stack-server"},
		env: map[string][]string{"REDIS_PASSWORD": {"REDIS_PASSWORD", "VALKEY_PASSWORD"}}, fixes: "REDIS_FIXED"},
	{name: "raftd", port: 8000, client: "client.py", images: []string{"node", "raftd"}},
	{name: "etcd", port: 2379, client: "etcd.py", images: []string{"etcd"}, helper: true},
}

// unknown is a system that answers HTTP requests, as far as raftlab knows.
var unknown = kind{name: "an unknown system", client: "client.py"}

// helpers are programs that support other services, and store no data of clients themselves.
var helpers = []string{"sentinel", "haproxy", "nginx", "traefik", "envoy", "pgpool", "pgbouncer", "proxysql", "exporter", "prometheus", "grafana",
	"adminer", "pgadmin", "phpmyadmin", "zookeeper", "consul", "init", "setup", "migrate", "backup"}

// official are images that can replicate, but have no program that makes a replica the primary.
var official = []string{"postgres", "mysql", "mariadb", "redis", "valkey"}

// electors are programs that decide which node is the primary.
var electors = []string{"sentinel", "pgpool", "monitor", "orchestrator", "zookeeper", "consul", "etcd"}

func (s Service) imageName() string {
	name, _, _ := strings.Cut(path.Base(s.Image), ":")
	name, _, _ = strings.Cut(name, "@")
	return name
}

// kindOf recognises a service by its image, or by its ports if the image is the user's own.
func kindOf(s Service) kind {
	for _, k := range kinds {
		if k.helper && slices.Contains(k.images, s.program()) { // one image can contain a database and its helper, as that of Patroni does
			return k
		}
	}
	for _, k := range kinds {
		if slices.Contains(k.images, s.imageName()) && (k.name != "raftd" || strings.HasPrefix(s.Image, "raftlab/")) {
			return k
		}
	}
	for _, k := range kinds {
		if k.name != "raftd" && slices.Contains(s.Ports, k.port) {
			return k
		}
	}
	return unknown
}

// program returns the name of the program in the command of the service.
func (s Service) program() string {
	program, _, _ := strings.Cut(s.Command, " ")
	return path.Base(program)
}

// is reports whether the service is one of these programs, according to its name, image and command, or a Sentinel of Redis.
func (s Service) is(programs []string) bool {
	words := strings.FieldsFunc(s.Name+" "+s.imageName()+" "+s.program(), func(r rune) bool { return !unicode.IsLetter(r) })
	if strings.Contains(s.Command, "sentinel") { // the image is that of Redis
		words = append(words, "sentinel")
	}
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(programs, word) })
}

// Proposal describes the first test of a system.
type Proposal struct {
	System string // such as PostgreSQL
	Nodes  []string
	Others []string // services that are no nodes, but that an isolated node cannot reach either
	Port   int      // zero if the container has only one port
	Client string   // name of the file in harness/examples/clients
	// Prepare is the command that compiles the client, if it must be compiled.
	Prepare string
	Slow    bool // the client needs a low load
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
}

// chooseNodes selects the nodes among the services, unless the user has named them. `failover` is true if another node can take over.
func chooseNodes(services []Service, named []string) (nodes []Service, failover bool, err error) {
	var names []string
	for _, s := range services {
		names = append(names, s.Name)
	}
	if len(names) == 0 {
		return nil, false, errors.New("the compose file has no services")
	}
	for _, pattern := range named {
		if !slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) }) {
			if strings.ContainsAny(pattern, "*?[") {
				return nil, false, fmt.Errorf("the pattern %q matches no service; the services are %s", pattern, strings.Join(names, ", "))
			}
			return nil, false, fmt.Errorf("service %q is not in the compose file; %s", pattern, suggest.Hint(pattern, names, ""))
		}
	}
	groups := map[string][]Service{}
	var order []string // of the groups
	for _, s := range services {
		k := kindOf(s)
		group := k.name
		if k.name == unknown.name {
			group = cmp.Or(s.Image, "built: "+strings.TrimRight(s.Name, "0123456789-_"))
		}
		if len(named) > 0 {
			if group = "named"; !slices.ContainsFunc(named, func(pattern string) bool { return matches(pattern, s.Name) }) {
				continue
			}
		} else if s.is(helpers) || s.job() {
			continue
		}
		if groups[group] == nil {
			order = append(order, group)
		}
		groups[group] = append(groups[group], s)
	}
	if len(order) == 0 {
		return nil, false, fmt.Errorf("no service looks like a node; name the nodes with --nodes, for example --nodes %s", names[0])
	}
	best := slices.MinFunc(order, func(a, b string) int { return cmp.Compare(rank(groups[a]), rank(groups[b])) })
	nodes = groups[best]
	failover = clustered(services) || slices.ContainsFunc(services, func(s Service) bool { return s.is(electors) })
	if len(named) == 0 && slices.Contains(official, nodes[0].imageName()) && !failover && !linked(nodes, services) {
		nodes = nodes[:1]
	}
	return nodes, failover, nil
}

// Propose returns the settings for a project. It selects the nodes among the services, unless the user has named them.
func Propose(services []Service, named []string) (p Proposal, err error) {
	nodes, failover, err := chooseNodes(services, named)
	if err != nil {
		return p, err
	}
	k := kindOf(nodes[0])
	p = Proposal{System: k.name, Client: k.client, Known: k.name != unknown.name, Environment: map[string]string{}}
	for _, s := range services {
		if slices.ContainsFunc(nodes, func(n Service) bool { return n.Name == s.Name }) {
			p.Nodes = append(p.Nodes, s.Name)
			continue
		}
		p.Others = append(p.Others, s.Name)
	}
	for name, value := range k.fixed {
		p.Environment[name] = value
	}
	for name, from := range k.env {
		for _, variable := range from {
			if value := nodes[0].Environment[variable]; value != "" && p.Environment[name] == "" {
				p.Environment[name] = value
			} else if slices.Contains(nodes[0].Hidden, variable) {
				p.Missing = append(p.Missing, name+"="+variable)
			}
		}
	}
	slices.Sort(p.Missing)
	if password := nodes[0].password(); k.name == "Redis" && p.Environment["REDIS_PASSWORD"] == "" && password != "" {
		p.Environment["REDIS_PASSWORD"] = password
	}
	if k.name == "Redis" && p.Environment["REDIS_PASSWORD"] == "" && len(p.Missing) == 0 && passwordSetting.MatchString(nodes[0].settings()) {
		p.Missing = append(p.Missing, "REDIS_PASSWORD=requirepass")
	}
	p.Port = k.port
	if ports := nodes[0].Ports; k.port == 0 && len(ports) > 1 {
		p.Port = ports[0]
	}
	if slices.Contains(official, nodes[0].imageName()) && !failover {
		p.NoFailover = true
		if k.fixes != "" {
			p.Environment[k.fixes] = "yes"
		}
	}
	return p, nil
}

// linked reports whether the settings of a node name another node, or those of another service name two nodes, for example to connect
// them. Otherwise, these are probably separate databases.
func linked(nodes, services []Service) bool {
	named := func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_' }
	for _, s := range services {
		settings, least := s.settings(), 2
		if slices.ContainsFunc(nodes, func(node Service) bool { return node.Name == s.Name }) {
			settings, least = settings+" "+strings.Join(s.DependsOn, " "), 1
			for _, value := range s.Environment {
				settings += " " + value
			}
		}
		words := strings.FieldsFunc(settings, func(r rune) bool { return !named(r) })
		for _, other := range nodes {
			if other.Name != s.Name && slices.Contains(words, other.Name) {
				least--
			}
		}
		if least <= 0 {
			return true
		}
	}
	return false
}

func matches(pattern, name string) bool {
	ok, _ := path.Match(pattern, name) // an invalid pattern matches nothing
	return ok
}

// Program is the name of the client program in the folder of the user. It is also the name of its source, without the ending, if Prepare
// compiles it.
const Program = "raftlab-client"

// Write selects the language of the client: python, go or sh. In go and sh, there are only clients for the HTTP API of raftd.
func (p *Proposal) Write(language string) error {
	file, known := map[string]string{"python": p.Client, "go": "go/client.go", "sh": "client.sh"}[language]
	if !known {
		return fmt.Errorf("%q is not known; use python, go or sh", language)
	}
	if file != p.Client && p.Client != unknown.client {
		p.Known = false
	}
	if p.Client, p.Slow = file, language == "sh"; language == "go" {
		p.Prepare = fmt.Sprintf("go build -o %s %s.go", Program, Program)
	}
	return nil
}

// rank orders groups of services: first replicated systems, then databases before unknown services, and helpers such as etcd last.
func rank(group []Service) int {
	k, rank := kindOf(group[0]), 0
	if len(group) == 1 {
		rank += 100
	}
	if k.helper {
		rank += 50
	}
	if i := slices.IndexFunc(kinds, func(other kind) bool { return other.name == k.name }); i >= 0 {
		return rank + i
	}
	return rank + len(kinds)
}
