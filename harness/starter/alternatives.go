package starter

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// limit is a setting of a system with values so small that a short run reaches them. None of them weakens what the system promises.
type limit struct {
	name   string   // as the manual writes it
	values []string // each is one alternative of x-raftlab
}

// tunable describes the limits of one program.
type tunable struct {
	images  []string
	program string // that reads the arguments; empty if the limits are variables
	source  string
	limits  []limit
}

var tunables = []tunable{
	// A release ignores the variable of a flag that it lacks. 3.6 has dropped the prefix experimental, and refuses both forms together.
	{images: []string{"etcd"}, source: "https://etcd.io/docs/latest/op-guide/configuration/", limits: []limit{
		{"snapshot-count", []string{"ETCD_SNAPSHOT_COUNT=10", "ETCD_SNAPSHOT_COUNT=100"}},
		{"snapshot-catchup-entries", []string{"ETCD_SNAPSHOT_CATCHUP_ENTRIES=10"}},
		{"compaction-batch-limit", []string{"ETCD_COMPACTION_BATCH_LIMIT=5"}},
		{"backend-batch-limit", []string{"ETCD_BACKEND_BATCH_LIMIT=2"}},
	}},
	{images: []string{"redis", "valkey"}, program: "(redis|valkey)-server", source: "redis.conf of Redis", limits: []limit{
		{"repl-backlog-size", []string{"--repl-backlog-size 16kb"}},
		{"auto-aof-rewrite-min-size", []string{"--auto-aof-rewrite-min-size 16kb"}},
	}},
	{images: []string{"postgres", "postgis", "pgvector"}, program: "postgres",
		source: "https://www.postgresql.org/docs/current/runtime-config.html", limits: []limit{
			{"wal_buffers", []string{"-c wal_buffers=32kB"}},
			{"shared_buffers", []string{"-c shared_buffers=1MB"}},
			{"checkpoint_timeout", []string{"-c checkpoint_timeout=30s"}},
		}},
	{images: []string{"mysql", "mariadb", "percona-server"}, program: "(mysqld|mariadbd)",
		source: "https://dev.mysql.com/doc/refman/8.4/en/replication-options-binary-log.html", limits: []limit{
			{"max_binlog_size", []string{"--max-binlog-size=4096"}},
			{"binlog_cache_size", []string{"--binlog-cache-size=4096"}},
		}},
}

// alternativesFor returns the text of the field alternatives, or an empty string. It leaves out what the project sets itself: etcd refuses
// a variable beside its flag.
func alternativesFor(nodes []Service) string {
	i := slices.IndexFunc(tunables, func(t tunable) bool { return t.fits(nodes) })
	if i < 0 {
		return ""
	}
	plain := strings.NewReplacer("-", "_")
	var own, lines string
	for _, node := range nodes {
		own += plain.Replace(strings.ToLower(node.allSettings() + " " + strings.Join(node.Hidden, " ")))
	}
	for _, l := range tunables[i].limits {
		if !strings.Contains(own, plain.Replace(l.name)) {
			lines += fmt.Sprintf("    %s: [%s]\n", l.name, strings.Join(l.values, ", "))
		}
	}
	if lines == "" {
		return ""
	}
	return "  alternatives: # small limits for raftlab hunt to try, taken from " + tunables[i].source + "\n" + lines
}

// fits reports whether the limits would reach the program of each node. The entry points of these images give it a command that
// begins with an option.
func (t tunable) fits(nodes []Service) bool {
	direct := regexp.MustCompile(`^(-|(\S*/)?` + t.program + `( |$))`)
	return !slices.ContainsFunc(nodes, func(node Service) bool {
		return !slices.Contains(t.images, node.imageName()) || t.program != "" && (node.Entrypoint != "" || !direct.MatchString(node.Command))
	})
}
