package starter

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/setting"
)

func TestTheSectionHasTheLimitsThatWouldReachTheNodes(t *testing.T) {
	for _, c := range []struct {
		node       Service
		want, lack string
	}{
		{Service{Image: "etcd:3.6", Command: "etcd --snapshot-count=5"}, "ETCD_BACKEND_BATCH_LIMIT=2", "ETCD_SNAPSHOT_COUNT"},
		{Service{Image: "redis:7", Command: "redis-server --appendonly yes"}, "--repl-backlog-size 16kb", "ETCD"},
		{Service{Image: "postgres:15", Command: "-c shared_buffers=1GB"}, "-c wal_buffers=32kB", "shared_buffers"},
		{Service{Image: "mariadb:11", Command: "mariadbd --log-bin"}, "--max-binlog-size=4096", "ETCD"},
		{Service{Image: "redis:7", Command: "sh -c redis-server"}, "client:", "alternatives"},
		{Service{Image: "postgres:15"}, "client:", "alternatives"},
	} {
		c.node.Name = "n1"
		p, err := Propose([]Service{c.node}, []string{"n1"})
		if err != nil {
			t.Fatal(err)
		}
		text := p.Section("c")
		var file map[string]struct{ Alternatives map[string][]string }
		err = yaml.Unmarshal([]byte(text), &file)
		if err != nil || !strings.Contains(text, c.want) || strings.Contains(text, c.lack) {
			t.Errorf("%s: want %q and no %q, but got the error %v and\n%s", c.node.Image, c.want, c.lack, err, text)
		}
		for _, group := range file[field].Alternatives {
			_, err := setting.Parse(group[0])
			if err != nil {
				t.Error(err)
			}
		}
	}
}
