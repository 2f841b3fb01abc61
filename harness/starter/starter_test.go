package starter

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func propose(t *testing.T, file string, nodes ...string) Proposal {
	t.Helper()
	services, err := Services([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	p, err := Propose(services, nodes)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestWellKnownImagesGiveNodesPortAndClient(t *testing.T) {
	for file, want := range map[string]Proposal{
		`services:
  web: {image: adminer, ports: ["80:80"]}
  db: {image: "postgres:16-alpine", environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: "${SECRET}"}}
`: {System: "PostgreSQL", Nodes: []string{"db"}, Others: []string{"web"}, Port: 5432, Client: "sql.py", Known: true, NoFailover: true,
			Environment: map[string]string{"SQL_USER": "app", "SQL_PASSWORD": "${SECRET}"}},
		`services:
  etcd1: &etcd {image: quay.io/coreos/etcd:v3.5.0, expose: [2379, 2380]}
  etcd2: *etcd
  etcd3: *etcd
  pg1: &pg {image: "ghcr.io/zalando/spilo-16:3.2", expose: ["5432", "8008"]}
  pg2: *pg
  proxy: {image: "haproxy:2", ports: ["5432:5432"]}
`: {System: "PostgreSQL", Nodes: []string{"pg1", "pg2"}, Others: []string{"etcd1", "etcd2", "etcd3", "proxy"}, Port: 5432, Client: "sql.py", Known: true,
			Environment: map[string]string{}},
		`services:
  master: {image: "redis:7", command: redis-server --requirepass 'word'}
  replica: {image: "redis:7", command: [redis-server, --replicaof, master, "6379", --requirepass, word]}
  watch: {image: "redis:7", command: redis-sentinel /sentinel.conf}
`: {System: "Redis", Nodes: []string{"master", "replica"}, Others: []string{"watch"}, Port: 6379, Client: "redis.py", Known: true,
			Environment: map[string]string{"REDIS_PASSWORD": "word"}},
		`services:
  etcd1: {image: patroni, command: etcd --name etcd1}
  etcd2: {image: patroni, command: etcd --name etcd2}
  patroni1: {image: patroni}
  patroni2: {image: patroni}
  lb: {image: patroni, command: haproxy}
`: {System: "PostgreSQL", Nodes: []string{"patroni1", "patroni2"}, Others: []string{"etcd1", "etcd2", "lb"}, Port: 5432, Client: "sql.py", Known: true,
			Environment: map[string]string{}},
		`services:
  one: {image: "mysql:8"}
  two: {image: "mysql:8", depends_on: {one: {condition: service_healthy}}}
`: {System: "MySQL", Nodes: []string{"one", "two"}, Port: 3306, Client: "sql.py", Known: true, NoFailover: true,
			Environment: map[string]string{"SQL": "mysql", "SQL_FIXED": "yes"}},
		`services:
  sessions: {image: redis}
  queue: {image: redis, command: redis-server --maxmemory 1gb}
`: {System: "Redis", Nodes: []string{"sessions"}, Others: []string{"queue"}, Port: 6379, Client: "redis.py", Known: true, NoFailover: true,
			Environment: map[string]string{"REDIS_FIXED": "yes"}},
		`services:
  galera-1: &node {image: "docker.io/bitnami/mariadb-galera@sha256:00", environment: ["MARIADB_ROOT_PASSWORD=word"]}
  galera-2: *node
`: {System: "MySQL", Nodes: []string{"galera-1", "galera-2"}, Port: 3306, Client: "sql.py", Known: true,
			Environment: map[string]string{"SQL": "mysql", "SQL_PASSWORD": "word"}},
		`services:
  n1: {image: mykv, expose: ["7000", "7001"]}
  n2: {image: mykv, expose: ["7000", "7001"]}
  cache: {image: redis}
`: {System: "an unknown system", Nodes: []string{"n1", "n2"}, Others: []string{"cache"}, Client: "client.py", Environment: map[string]string{}},
	} {
		got := propose(t, file)
		got.alternatives = "" // they have their own test
		if got.Doubts = nil; !reflect.DeepEqual(got, want) {
			t.Errorf("for\n%swant %+v\n got %+v", file, want, got)
		}
	}
}

func TestAPasswordInAnotherFileIsLeftToTheUser(t *testing.T) {
	p, err := Propose([]Service{{Name: "db", Image: "postgres", Hidden: []string{"POSTGRES_PASSWORD", "TZ"}}}, nil)
	section := p.Section("client")
	if err != nil || !slices.Equal(p.Missing, []string{"SQL_PASSWORD=POSTGRES_PASSWORD"}) || !strings.Contains(section, `SQL_PASSWORD: "" # fill in the value of POSTGRES_PASSWORD`) {
		t.Errorf("want a line for SQL_PASSWORD, got %+v (error %v) and\n%s", p, err, section)
	}
}

func TestTheUserCanNameTheNodes(t *testing.T) {
	p := propose(t, "services: {etcd1: {image: etcd}, etcd2: {image: etcd}, db1: {image: postgres}, db2: {image: postgres}}", "etcd*")
	if p.System != "etcd" || !slices.Equal(p.Nodes, []string{"etcd1", "etcd2"}) || !slices.Equal(p.Others, []string{"db1", "db2"}) {
		t.Errorf("want the nodes etcd1 and etcd2, got %+v", p)
	}
}

func TestAnErrorNamesTheServicesThatCanBeNodes(t *testing.T) {
	for nodes, want := range map[string]string{"": "--nodes; available services: proxy", "prox": "did you mean proxy?", "db": "use proxy", "db*": "matches no service"} {
		var named []string
		if nodes != "" {
			named = []string{nodes}
		}
		if p, err := Propose([]Service{{Name: "proxy", Image: "nginx"}}, named); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("for --nodes %q, Propose returned %+v and the error %v, want an error with %q", nodes, p, err, want)
		}
	}
}

func write(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "compose.yaml")
	if err := os.WriteFile(path, []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestAppendKeepsEveryByteOfTheFile(t *testing.T) {
	for _, before := range []string{
		"# mine\nservices:\n    b: {image: x}   # odd  spacing\n    a:\n      image: y\n", "services: {a: {image: x}}", "services:\r\n  a: {image: x}\r\n",
		"\ufeffservices: {a: {image: x}}\n", "---\nservices: {a: {image: x}}\n\n\n",
	} {
		path := write(t, before)
		if err := Append(path, Proposal{System: "a: # b", Nodes: []string{"a"}, Environment: map[string]string{"P": "'\"$$: #"}}.Section("./client")); err != nil {
			t.Errorf("%q: %v", before, err)
			continue
		}
		after, err := os.ReadFile(path)
		var fields map[string]any
		invalid := yaml.Unmarshal(after, &fields)
		if err != nil || invalid != nil || fields[field] == nil || !strings.HasPrefix(string(after), before) {
			t.Errorf("%q became %q (errors %v, %v), want the same text and the section after it", before, after, err, invalid)
		}
		if strings.Contains(before, "\r") && strings.Count(string(after), "\n") != strings.Count(string(after), "\r\n") {
			t.Errorf("%q became %q, want equal line ends", before, after)
		}
	}
}

func TestAFileThatCannotEndWithTheSectionStaysAsItIs(t *testing.T) {
	for _, before := range []string{"{services: {a: {image: x}}}\n", "services: {a: {image: x}}\n...\n", "services: {a: {image: x}}\nx-text: |+\n  kept\n"} {
		path := write(t, before)
		err := Append(path, Proposal{Nodes: []string{"a"}}.Section("./client"))
		after, _ := os.ReadFile(path)
		if !errors.Is(err, ErrNotAppended) || string(after) != before {
			t.Errorf("Append returned %v and left %q, want %v and %q", err, after, ErrNotAppended, before)
		}
	}
}

func TestThePasswordOfRedisIsThatOfItsCommand(t *testing.T) {
	for command, want := range map[string]string{
		"redis-server --requirepass ${P:?set P in .env} --save ''":     "${P:?set P in .env}",
		"redis-server --requirepass ${A:-${B:-a b}}x":                  "${A:-${B:-a b}}x",
		"redis-server --requirepass ${P:?set":                          "",
		`redis-server --requirepass "a b" --port 1`:                    "a b",
		`sh -c "redis-server --requirepass word"`:                      "word",
		`sh -c 'redis-server --requirepass "$$SECRET" --appendonly y'`: "${FROM}",
		`sh -c "redis-server --requirepass \"$${SECRET}\""`:            "${FROM}",
		"sh -c 'redis-server --requirepass $$(cat /run/secret)'":       "",
		"redis-server": "",
	} {
		s := Service{Command: command, Environment: map[string]string{"SECRET": "${FROM}"}}
		if got := s.password(); got != want {
			t.Errorf("for the command %s, the password is %q, want %q", command, got, want)
		}
	}
}

func TestNodesThatAnotherServiceOrAFileConnectsAreOneSystem(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"redis.conf": "port 6379\ncluster-enabled yes\n", "plain.conf": "# cluster-enabled yes\n", "replica.sh": "pg_basebackup -h one\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		services string
		nodes    int
		failover bool
	}{
		"a job that creates a cluster": {`{one: &n {image: redis, command: redis-server --cluster-enabled yes}, two: *n, three: *n,
  job: {image: redis, entrypoint: redis-cli --cluster create one:6379 two:6379 three:6379}}`, 3, true},
		"redis.conf":                     {`{one: &n {image: redis, volumes: ["DIR/redis.conf:/redis.conf:ro"]}, two: *n}`, 2, true},
		"redis.conf with a comment":      {`{one: &n {image: redis, volumes: ["DIR/plain.conf:/redis.conf:ro"]}, two: *n}`, 1, false},
		"a script in a replica":          {`{one: {image: postgres}, two: {image: postgres, volumes: [{type: bind, source: DIR/replica.sh, target: /replica.sh}]}}`, 2, false},
		"a job that connects the two":    {`{one: {image: postgres}, two: {image: postgres}, job: {image: postgres, command: "psql -h two -U postgres -c 'CREATE SUBSCRIPTION s CONNECTION host=one'"}}`, 2, false},
		"two nodes with options":         {`{one: {image: mysql}, two: {image: mysql, command: --datadir /var/lib/mysql --user mysql --log-bin, depends_on: [one]}}`, 2, false},
		"nodes that wait for a database": {`{one: &n {image: mykv, command: sh -c "until psql -h db; do sleep 1; done; mykv"}, two: *n, db: {image: postgres}}`, 2, true},
		"a service that uses one":        {`{one: {image: postgres}, two: {image: postgres}, pool: {image: pgbouncer, command: serve --db one}}`, 1, false},
	} {
		p := propose(t, "services: "+strings.ReplaceAll(c.services, "DIR", dir))
		if len(p.Nodes) != c.nodes || p.NoFailover == c.failover {
			t.Errorf("%s: want %d nodes and failover: %v, got %+v", name, c.nodes, c.failover, p)
		}
	}
}

func TestServicesOfOneBuildThatDifferInALetterAreTheNodes(t *testing.T) {
	for services, want := range map[string][]string{
		`{a: &n {build: .}, b: *n, c: *n, d: {build: ./web}}`: {"a", "b", "c"},
		`{front: &n {build: .}, kv-a: *n, kv-b: *n}`:          {"kv-a", "kv-b"},
	} {
		if p := propose(t, "services: "+services); !slices.Equal(p.Nodes, want) {
			t.Errorf("the nodes of %s are %q, want %q", services, p.Nodes, want)
		}
	}
}

func TestThePasswordInRedisConfIsLeftToTheUser(t *testing.T) {
	file := filepath.Join(t.TempDir(), "redis.conf")
	for text, want := range map[string][]string{"port 6379\nrequirepass word\n": {"REDIS_PASSWORD=requirepass"}, "# requirepass foobared\n": nil} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if p := propose(t, "services: {db: {image: redis, volumes: ['"+file+":/redis.conf']}}"); !slices.Equal(p.Missing, want) {
			t.Errorf("for %q, the missing variables are %q, want %q", text, p.Missing, want)
		}
	}
}
