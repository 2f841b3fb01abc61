package starter

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// kind is a type of system that a client in harness/examples/clients can use.
type kind struct {
	name     string
	images   []string // last part of the image name, without the version and the tag
	port     int      // for clients, by default
	portFrom []string // variables of the containers that change the port
	client   string
	// functions are those that the client has, if it has more than those of registers and status.
	functions string
	commands  string // commands of an administrator that the client executes
	// notPromised is what the documentation of the system does not promise, in the words of `raftlab hunt --not-promised`.
	notPromised string
	// logins has alternative sets of variables of the client, each with the variables of the containers from which they get their values.
	// The user with the most rights comes first.
	logins []map[string]string
	secret string            // variable of the client for the password
	fixed  map[string]string // other variables of the client
	fixes  string            // variable of the client that says that the primary never changes, if the client needs it to answer `status`
	helper bool              // often only a part of another system, for example etcd for Patroni
}

// The variables are those of docker-entrypoint.sh in github.com/docker-library/postgres and github.com/MariaDB/mariadb-docker, of the compose
// files in github.com/bitnami/containers and github.com/patroni/patroni, and of ENVIRONMENT.rst in github.com/zalando/spilo.
var kinds = []kind{
	{name: "PostgreSQL", port: 5432, portFrom: []string{"PGPORT", "POSTGRESQL_PORT_NUMBER"}, client: "sql.py", secret: "SQL_PASSWORD",
		commands: "checkpoint,vacuum", notPromised: "damaged-files", // data checksums are optional (initdb --data-checksums)
		images: []string{"postgres", "postgresql", "postgresql-repmgr", "patroni", "spilo", "postgis", "timescaledb", "timescaledb-ha", "pgvector"},
		logins: []map[string]string{
			{"SQL_USER": "PATRONI_SUPERUSER_USERNAME", "SQL_PASSWORD": "PATRONI_SUPERUSER_PASSWORD"},
			{"SQL_USER": "PGUSER_SUPERUSER", "SQL_PASSWORD": "PGPASSWORD_SUPERUSER"},
			{"SQL_PASSWORD": "POSTGRESQL_POSTGRES_PASSWORD"}, {"SQL_PASSWORD": "POSTGRES_POSTGRES_PASSWORD"}, // the user postgres of Bitnami
			{"SQL_USER": "POSTGRES_USER", "SQL_PASSWORD": "POSTGRES_PASSWORD", "SQL_DATABASE": "POSTGRES_DB"},
			{"SQL_USER": "POSTGRESQL_USERNAME", "SQL_PASSWORD": "POSTGRESQL_PASSWORD", "SQL_DATABASE": "POSTGRESQL_DATABASE"}}},
	{name: "MySQL", port: 3306, portFrom: []string{"MYSQL_TCP_PORT", "MYSQL_PORT_NUMBER", "MARIADB_PORT_NUMBER"}, client: "sql.py", secret: "SQL_PASSWORD",
		images: []string{"mysql", "mysql-server", "mariadb", "mariadb-galera", "percona-server", "percona-xtradb-cluster"},
		logins: []map[string]string{{"SQL_PASSWORD": "MYSQL_ROOT_PASSWORD"}, {"SQL_PASSWORD": "MARIADB_ROOT_PASSWORD"}},
		fixed:  map[string]string{"SQL": "mysql"}, fixes: "SQL_FIXED",
		notPromised: "majority-restarts"}, // Galera and Group Replication then wait for an administrator (safe_to_bootstrap, rebootClusterFromCompleteOutage)
	{name: "CockroachDB", port: 26257, client: "sql.py", images: []string{"cockroach"}, fixed: map[string]string{"SQL_USER": "root", "SQL_DATABASE": "defaultdb"}},
	{name: "Redis", port: 6379, portFrom: []string{"REDIS_PORT_NUMBER", "VALKEY_PORT_NUMBER"}, client: "redis.py", secret: "REDIS_PASSWORD",
		commands: "snapshot,rewrite", notPromised: "durability,damaged-files", // by default, appendonly is no; and its file has no checksums
		images: []string{"redis", "valkey", "redis-cluster", "valkey-cluster", "keydb", "redis-stack-server"},
		logins: []map[string]string{{"REDIS_PASSWORD": "REDIS_PASSWORD"}, {"REDIS_PASSWORD": "VALKEY_PASSWORD"}}, fixes: "REDIS_FIXED"},
	{name: "raftd", port: 8000, client: "client.py", images: []string{"node", "raftd"}},
	{name: "etcd", port: 2379, client: "etcd.py", commands: "compact,defragment,snapshot,transfer", images: []string{"etcd"}, helper: true,
		notPromised: "damaged-files", // bbolt has checksums only in its meta pages
		functions:   "get,put,delete,cas,change,change-many,watch,read-at,change-at,grant,refresh,exists,acquire,release,renew,fenced-write,status"},
}

// unknown is a system that answers HTTP requests, as far as raftlab knows.
var unknown = kind{name: "an unknown system", client: "client.py"}

// helpers are programs that support other services, and store no data of clients themselves.
var helpers = []string{"sentinel", "haproxy", "nginx", "traefik", "envoy", "pgpool", "pgbouncer", "proxysql", "exporter", "prometheus", "grafana",
	"adminer", "pgadmin", "phpmyadmin", "init", "setup", "migrate", "backup", "client", "arbiter"}

// otherStores are databases and brokers for which init has no client.
var otherStores = []string{"mongo", "mongodb", "rabbitmq", "kafka", "redpanda", "nats", "elasticsearch", "opensearch", "clickhouse", "cassandra",
	"memcached", "minio", "mssql"}

// coordinators are stores that usually serve another system. They are the nodes only if the project has no other candidates.
var coordinators = []string{"zookeeper", "consul"}

// withoutFailover are images that can replicate, but have no program that makes a replica the primary.
var withoutFailover = []string{"postgres", "postgresql", "postgis", "timescaledb", "pgvector", "mysql", "mysql-server", "mariadb", "percona-server",
	"redis", "valkey", "redis-stack-server"}

// electors are programs that decide which node is the primary. The mayElect have other uses too, so they count only if a node names them.
var (
	electors = []string{"sentinel", "pgpool", "orchestrator", "maxscale"}
	mayElect = []string{"monitor", "zookeeper", "consul", "etcd"}
)

// imageVersion matches a version in the name of an image, as in spilo-17.
var imageVersion = regexp.MustCompile(`-[\d.]+$`)

func (s Service) imageName() string {
	name, _, _ := strings.Cut(path.Base(s.Image), ":")
	name, _, _ = strings.Cut(name, "@")
	return imageVersion.ReplaceAllString(name, "")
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

// Resembles reports whether the service may run the same server as a node: it has its image, and its command names no other program.
func (s Service) Resembles(node Service) bool {
	return s.Image == node.Image && s.Build == node.Build && kindOf(s).name == kindOf(node).name && !(Service{Command: s.Command}).is(helpers)
}
