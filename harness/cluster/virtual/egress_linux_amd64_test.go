package virtual_test

import (
	"context"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/backend/egress"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
)

func TestAConnectionThatLeavesAProjectIsRefusedAndReportedUnlessItIsOptional(t *testing.T) {
	db := script("db", "data", `for host in db.example allowed.example traces.example 192.0.2.1 unstarted db.shop_default; do
		bash -c ": < /dev/tcp/$host/80" 2>&1 | grep -c -m 1 refused
	done; getent hosts unused.example > /dev/null; sleep 99`)
	db.Hostname = "db.shop.example" // its domain is a search domain
	db.DNSNames = []string{"db.shop_default"}
	rules := egress.Rules{OwnNames: []string{"unstarted"},
		Allowed: []egress.Destination{{Host: "allowed.example", Port: 80}}, Optional: []egress.Destination{{Host: "traces.example"}}}

	expectLog(t, &machine.Setup{Machines: []machine.Machine{db}, Egress: &rules}, func(ctx context.Context, c harness.Cluster) error {
		q, err := c.(control.Confined).Blocked(ctx)
		if want := "(to 192.0.2.1:80 from db, to allowed.example:80 from db, to db.example:80 from db)"; !strings.HasSuffix(q.Why(), want) {
			t.Errorf("got %s, want %s", q.Why(), want)
		}
		return err
	}, "1\n1\n1\n1\n0\n1\n")
}
