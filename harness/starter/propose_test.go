package starter

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each case has the services, and texts that the section or a doubt must contain. A text after ! must not occur.
func TestTheProposalFollowsTheFilesAndSaysWhatTheyDoNotShow(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"a.cnf": "[mysqld]\nwsrep_cluster_address=gcomm://\n", "a.conf": "port 7100\n", "b.conf": "port 7200\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string][]string{
		"Galera in a file":        {`{a: &n {image: mariadb, volumes: ["DIR/a.cnf:/a.cnf"]}, b: *n}`, "nodes: a,b", "!no-failover", "!SQL_FIXED"},
		"Group Replication":       {`{a: &n {image: mysql, command: --plugin-load-add=group_replication.so}, b: *n}`, "nodes: a,b", "!no-failover"},
		"Galera in a variable":    {`{a: &n {image: mariadb, environment: {FLAGS: "--wsrep-cluster-address=x"}}, b: *n}`, "nodes: a,b", "!no-failover"},
		"replicas of Bitnami":     {`{a: {image: bitnami/postgresql}, b: {image: bitnami/postgresql, environment: {POSTGRESQL_MASTER_HOST: a}}}`, "nodes: a,b", "no-failover: ", "if something does, delete"},
		"the name of a container": {`{a: {image: redis, container_name: main}, b: {image: redis, command: --replicaof main 6379}}`, "nodes: a,b"},
		"separate databases":      {`{a: &n {image: "pgvector/pgvector:pg17"}, b: *n}`, "nodes: a\n", "separate databases"},
		"an unrelated ZooKeeper":  {`{a: &n {image: postgres}, b: *n, zookeeper: {image: zookeeper}}`, "nodes: a\n", "no-failover: "},
		"a version in the name":   {`{a: &n {image: "zalando/spilo-17:4", environment: {PGPASSWORD_SUPERUSER: word}}, b: *n}`, "about: PostgreSQL", "SQL_PASSWORD: word", "!no-failover"},
		"a superuser": {`{a: {image: postgresql-repmgr, environment: {POSTGRESQL_POSTGRES_PASSWORD: root, POSTGRESQL_USERNAME: app, POSTGRESQL_PASSWORD: word}}}`,
			"SQL_PASSWORD: root", "!SQL_USER"},
		"a user without a password":  {`{a: {image: postgres, environment: {POSTGRES_USER: app}}}`, "SQL_USER: app"},
		"a password in a secret":     {`{a: {image: mysql, environment: {MYSQL_ROOT_PASSWORD_FILE: /run/secrets/a}}}`, `SQL_PASSWORD: ""`, "MYSQL_ROOT_PASSWORD_FILE"},
		"a password from a command":  {`{a: {image: redis, command: "sh -c 'redis-server --requirepass $$(cat /a)'"}}`, `REDIS_PASSWORD: ""`},
		"ports in commands":          {`{a: {image: redis, command: redis-server --port 7001}, b: {image: redis, command: --port 7002 --replicaof a 7001}}`, "port: a=7001,b=7002"},
		"the port of another node":   {`{a: {image: postgres, command: -p 5433}, b: {image: postgres, command: "sh -c 'pg_basebackup -h a -p 5433 && postgres'"}}`, "port: a=5433,b=5432"},
		"a port in a file":           {`{a: {image: redis, volumes: ["DIR/a.conf:/a.conf"]}}`, "port: 7100"},
		"ports in two files":         {`{a: {image: redis, volumes: ["DIR:/etc/redis"]}}`, "!port: ", "a has [7100 7200]"},
		"a port in a variable":       {`{a: {image: postgres, environment: {PGPORT: "6000"}}}`, "port: 6000"},
		"the usual port of a system": {`{a: &n {image: cassandra, ports: ["7000", "9042"]}, b: *n}`, "port: 9042"},
		"unknown ports":              {`{a: &n {image: mykv, ports: ["7000", "9042"]}, b: *n}`, "!port: ", "a has [7000 9042]"},
		"a container for tools":      {`{a: &n {image: cockroachdb/cockroach}, b: *n, shell: {<<: *n, entrypoint: [tail, -f, /dev/null]}}`, "nodes: a,b\n", "port: 26257", "SQL_USER: root"},
		"only Consul":                {`{consul-client: &n {image: hashicorp/consul}, s1: *n, s2: *n}`, "nodes: s1,s2", "port: 8500"},
		"controllers of Kafka":       {`{c: {image: apache/kafka, environment: {KAFKA_PROCESS_ROLES: controller}}, a: &n {image: apache/kafka}, b: *n}`, "nodes: a,b"},
		"two unknown programs":       {`{a: &n {image: storage}, b: *n, front: {image: sql}}`, "clients use a, b or some of front"},
	} {
		p := propose(t, "services: "+strings.ReplaceAll(c[0], "DIR", dir))
		got := p.Section("client") + strings.Join(p.Doubts, "\n")
		for _, want := range c[1:] {
			if text, not := strings.CutPrefix(want, "!"); strings.Contains(got, text) == not {
				t.Errorf("%s: want %q in\n%s", name, want, got)
			}
		}
	}
}
