package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// sqlDriver stands in for pymysql and psycopg2. The host of the endpoint says which server it imitates.
const sqlDriver = `
class Error(Exception): pass
class ProgrammingError(Error): pass
class connect:
    def __init__(self, host, **options): self.server = host
    def cursor(self): return self
    def fetchone(self): return self.rows[0]
    def fetchall(self): return self.rows
    def execute(self, statement, values=()):
        self.rows = self.answer(statement, self.server)
        return len(self.rows)
    def answer(self, statement, server):
        if statement.startswith("SHOW GLOBAL VARIABLES"):
            return {"galera": [("wsrep_on", "ON"), ("wsrep_provider", "/galera.so")], "group": [("group_replication_group_name", "")]}.get(server, [("wsrep_on", "OFF")])
        if statement.startswith("SHOW"): return [("a channel",)] if server == "replica" else []
        if statement == "SELECT @@global.read_only": return [("OFF" if server == "mariadb12" else server == "read-only",)]
        if "read_only" in statement: return [(server == "read-only",)]
        if statement.startswith("INSERT") and server == "galera": raise Error(1213, "deadlock")
        if "version()" in statement: return [({"cockroach": "CockroachDB CCL v23", "yugabyte": "PostgreSQL 11.2-YB-2.20"}.get(server, "PostgreSQL 15"),)]
        if "advisory" in statement and server == "cockroach": raise Error("unknown function")
        if "pg_has_role" in statement: return [(server != "ordinary",)]
        if "timeline_id" in statement: return [(False, 2, True)]
        return [(False,)]
`

// answers runs a client, and checks the answer to each line of input.
func answers(t *testing.T, arguments, env []string, cases [][2]string) {
	t.Helper()
	_, err := exec.LookPath("python3")
	testenv.Require(t, err)
	var calls strings.Builder
	for _, c := range cases {
		calls.WriteString(`{"id":1,"key":"k","value":"v","timeout":600,` + c[0] + "}\n")
	}
	client := exec.CommandContext(t.Context(), "python3", arguments...)
	client.Env, client.Stdin = append(os.Environ(), env...), strings.NewReader(calls.String())
	out, err := client.CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(lines) != len(cases) {
		t.Fatalf("the client ended with %v:\n%s", err, out)
	}
	for i, c := range cases {
		if !strings.Contains(lines[i], c[1]) {
			t.Errorf("%s: the answer is %s, want %s", c[0], lines[i], c[1])
		}
	}
}

func TestTheSQLClientAsksTheServerWhatItIs(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	for _, name := range []string{"pymysql.py", "psycopg2.py"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(sqlDriver), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	call := func(function, server string) string {
		return `"function":"` + function + `","endpoints":{},"endpoint":"` + server + `:1"`
	}
	answers(t, []string{"sql.py"}, []string{"PYTHONPATH=" + dir, "SQL=mysql", "SQL_FIXED=yes"}, [][2]string{
		{call("status", "primary"), `"role": "leader"`},
		{call("status", "replica"), `"role": "follower"`},
		{call("status", "read-only"), `"role": "unknown"`},
		{call("status", "galera"), "Galera accepts writes; other nodes take over, so delete no-failover"},
		{call("status", "group"), "Group Replication has no term"},
		{call("put", "galera"), `"outcome": "unknown"`},
		{call("put", "mariadb12"), `"outcome": "ok"`},
		{call("put", "read-only"), "this node is a replica"},
	})
	answers(t, []string{"sql.py"}, []string{"PYTHONPATH=" + dir, "SQL="}, [][2]string{
		{call("status", "primary"), `"role": "leader", "term": 2`},
		{call("status", "ordinary"), "GRANT pg_monitor"},
		{call("put", "cockroach"), `"outcome": "ok"`},
		{call("status", "cockroach"), "no single primary"},
		{call("status", "yugabyte"), "no single primary"},
	})
}

// withRedis runs redis.py with sockets that imitate three nodes: r1 is the primary, r2 its replica, and r3 a primary that Sentinel has
// replaced. The first argument is the address that Sentinel announces.
const withRedis = `
import runpy, select, socket, sys
def encode(value):
    if isinstance(value, list): return "*%d\r\n" % len(value) + "".join(map(encode, value))
    return ":%d\r\n" % value if isinstance(value, int) else "$%d\r\n%s\r\n" % (len(value), value)
class Server:
    def __init__(self, address, timeout): self.n, self.out = address[0][-1], ""
    def __enter__(self): pass
    def __exit__(self, *error): pass
    def settimeout(self, seconds): pass
    def recv(self, size):
        out, self.out = self.out, ""
        return out.encode()
    def sendall(self, request):
        replication = {"1": "role:master\r\nmaster_replid:new", "3": "role:master\r\nmaster_replid:old",
                       "2": "role:slave\r\nmaster_replid:new\r\nmaster_host:app-r1-1\r\nmaster_port:6379\r\nmaster_link_status:up"}[self.n]
        for command in ("\r\n" + request.decode()).split("\r\n*")[1:]:
            words = " ".join(command.split("\r\n")[2::2])
            self.out += encode({"ROLE": ["slave" if self.n == "2" else "master", 0, [1]], "INFO cluster": "", "INFO replication": replication,
                "CLIENT INFO": "id=1 laddr=10.0.0.%s:6379 fd=8" % self.n, "PUBSUB NUMSUB __sentinel__:hello": ["", 1], "SUBSCRIBE __sentinel__:hello": [],
                "CONFIG GET replica-announce-*": ["replica-announce-ip", "nat", "replica-announce-port", "700" + self.n]}[words])
            if words.startswith("SUBSCRIBE"): self.out += encode(["message", "", "s,1,id,4,m,%s,4" % sys.argv[1].replace(":", ",")])
socket.create_connection, select.select = Server, lambda *sockets: [[]]
runpy.run_path("redis.py")
`

func redisStatus(node string) string {
	return `"function":"status","endpoints":{"r1":"h1:1","r2":"h2:1","r3":"h3:1"},"endpoint":"h` + node + `:1"`
}

func TestTheRedisClientFindsThePrimaryByEachNameThatSentinelMayUse(t *testing.T) {
	testenv.Long(t)
	for _, address := range []string{"10.0.0.1:6379", "r1:6379", "nat:7001", "app-r1-1:6379"} {
		t.Run(address, func(t *testing.T) {
			answers(t, []string{"-c", withRedis, address}, nil, [][2]string{
				{redisStatus("1"), `"role": "leader", "term": 5`}, {redisStatus("2"), `"role": "follower"`}, {redisStatus("3"), `"role": "unknown"`}})
		})
	}
}

func TestTheRedisClientSaysWhyItDoesNotKnowThePrimary(t *testing.T) {
	testenv.Long(t)
	const why = "Sentinel calls the primary stranger:6379"
	answers(t, []string{"-c", withRedis, "stranger:6379"}, nil, [][2]string{{redisStatus("1"), why}, {redisStatus("2"), why}})
	answers(t, []string{"-c", withRedis, "r1:6379"}, []string{"REDIS_FIXED=yes"}, [][2]string{{redisStatus("1"), "delete no-failover"}})
}
