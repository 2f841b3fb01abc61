package application

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestTheLimitsOfAnOutputAreReadFromItsCommand(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "check.py"), []byte("for order in lost[:7]:\n"), 0o644); err != nil {
		t.Fatal(err)
	}

	for command, want := range map[string][]int{
		`psql -Atc "select id from orders LIMIT 5"`:          {5},
		`select id from orders order by id limit 20`:         {20},
		`select id from orders fetch first 3 rows only`:      {3},
		`mongosh --eval 'db.orders.find().limit(4)'`:         {4},
		`node -e 'console.log(lost.slice(0, 6))'`:            {6},
		`redis-cli smembers lost | head`:                     {10},
		`redis-cli smembers lost | head -n 2`:                {2},
		`python3 check.py`:                                   {7},
		`select id from orders having count(*) > 1`:          nil,
		`select id from a where n <> (select n limit 1 )`:    nil,
		`select id from a where n in (select n limit 12) or`: nil,
		`redis-cli smembers lost | tail -n +2`:               nil,
		`curl -fsS http://api/lost | headers`:                nil,
	} {
		if got := (Command{Args: []string{"sh", "-c", command}}).Limits(dir); !slices.Equal(got, want) {
			t.Errorf("%s has the limits %v, want %v", command, got, want)
		}
	}
}
