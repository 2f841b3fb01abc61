// Package xraftlab lists the fields of the section x-raftlab of a compose file. The reader of this section, its page in the manual and its
// JSON Schema all use these lists. Each field that is not named here is the default of a flag of `raftlab run`.
package xraftlab

import "raftlab/internal/backend/egress"

// Field is a field that is no flag of a run.
type Field struct {
	Name    string
	About   string
	Example string // its value in YAML
}

// Own has the fields that describe the project.
var Own = []Field{
	{"about", "One line that describes the project or the variant.", `"MyDB 1.2: three replicas"`},
	{"prepare", "A shell command that runs in the project directory before a test, for example to compile. A dry run skips it.",
		"go build -o bin/client ."},
	{"environment", "Environment variables for the compose file, `prepare` and the client. They can refer to variables from your shell or `.env`.",
		"SYNC: always\nPASSWORD: ${DB_PASSWORD:-test}\n"},
	{"http", "For a cluster with an HTTP API: its requests, and what its replies mean. The lab then needs no client program.",
		"get: GET /kv/{key}\nput: PUT /kv/{key} {value}\nmissing: 404\n"},
	{"grpc", "For a cluster with a gRPC API: the same as `http`, with methods and messages for requests.",
		"proto: kv.proto\nget: KV/Get {\"key\":\"{key}\"}\nput: KV/Put {\"key\":\"{key}\",\"value\":\"{value}\"}\nmissing: NOT_FOUND\n"},
	{"commands", "Admin commands, by name. The `command` fault runs them repeatedly in a node's container. " +
		"`transfer`, `add`, `remove`, `learner` and `member` concern another node; `member` must fail for a learner.",
		"compact: dbctl compact\n"},
	{"setup", "For an application: a command for each named service. They run once in each copy, in this order, before the load.",
		"api: ./create-user.sh\n"},
	{"load", "For an application: the requests, each as SERVICE: COMMAND, with or without a name above it. " +
		"They run repeatedly, in an extra container with that service's image. `RAFTLAB_ID` is a new number for each request.",
		"buy:\n  api: ./buy.sh\nrefund:\n  api: pytest -k test_refund\n"},
	{"always", "For an application: invariants that must hold at any time, by name. Each prints the data that is wrong, or nothing.",
		"charged once:\n  db: psql -Atc \"select order_id from charges group by 1 having count(*) > 1\"\n"},
	{"eventually", "For an application: invariants that must hold after each recovery, while the load is paused.",
		"paid orders ship:\n  db: psql -Atc \"select id from orders where state = 'paid'\"\n"},
	{HostAccess, "The destinations outside the private copy that its services may reach, as HOST:PORT. " +
		"A service that is listed by its name may reach anything: your machine, its network and the internet. A variant cannot set it.",
		"db.example:5432,worker"},
	{OptionalDestinations, "The destinations outside the private copy that the project works without, as HOST or HOST:PORT. " +
		"They stay blocked. A variant cannot set it.", "collector.example:4317"},
	{"alternatives", "For a cluster: groups of alternative node settings. Each run of a hunt picks at most one from each group.",
		"batch: [--batch-size=1, --batch-size=10]\n"},
	{"variants", "The same project with other fields, by name. `raftlab hunt .:sync` selects the variant `sync`.",
		"sync:\n  environment: {SYNC: always}\n"},
}

// These fields are read from the loaded project, so that they apply to each copy.
const (
	HostAccess           = egress.AllowedField
	OptionalDestinations = egress.OptionalField
)

// Known is the only field that just a hunt reads.
var Known = Field{"known", "The known findings file, relative to the project directory.", "known.yml"}

// OwnNames returns the names in Own.
func OwnNames() (names []string) {
	for _, f := range Own {
		names = append(names, f.Name)
	}
	return names
}

var (
	// WordLists are the flags whose value is a list of words. Commas or spaces separate them.
	WordLists = []string{"nodes", "port", "profile", "functions", "client-commands", "not-promised", "promised", "outside"}
	// CommandOnly lists the flags that say how often a command executes its runs, and not what a run tests. They are no fields.
	CommandOnly = []string{"count", "until-fail", "parallel", "dry-run"}
	// HuntOnly lists flags of a hunt that users take for fields.
	HuntOnly = []string{"until", "shard", "cpu"}
	// Fixed has the flags that the folder itself determines, with the advice for each. They are no fields either.
	Fixed = map[string]string{
		"system":  "the directory is the system",
		"compose": "to use other files, name them with -f, or list them in $COMPOSE_FILE",
	}
)
