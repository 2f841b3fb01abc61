package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

const burned = 200 * time.Millisecond

var interrupts = make(chan os.Signal, 1)

func TestMain(m *testing.M) {
	if os.Getenv(dialogueVariable) == "" {
		os.Exit(m.Run())
	}
	signal.Notify(interrupts, os.Interrupt)
	if err := Serve(obey); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// obey takes an unknown order for the file that gets the id of this process.
func obey(order string) error {
	switch order {
	case "fail":
		return errors.New("no memory")
	case "hang":
		fmt.Println("hanging")
		return fmt.Errorf("%v", <-interrupts)
	case "burn":
		for before := ownCPU(); ownCPU()-before < burned; {
		}
		return nil
	}
	return os.WriteFile(order, []byte(strconv.Itoa(os.Getpid())), 0o600)
}

func residentOf(ctx context.Context, t *testing.T, p *Pool) (pid string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "a name\nwith two lines")
	_, failed := p.Run(ctx, file)
	text, err := os.ReadFile(file)
	if failed != nil || err != nil {
		t.Fatal(failed, err)
	}
	return string(text)
}

func TestAResidentExecutesManyOrdersAndIsThenReplaced(t *testing.T) {
	var p Pool
	defer p.Close()

	first := residentOf(t.Context(), t, &p)
	for n := 2; n <= ordersMax+1; n++ {
		isSame := residentOf(t.Context(), t, &p) == first
		if isSame != (n <= ordersMax) {
			t.Fatalf("order %d has the first resident: %t", n, isSame)
		}
	}
}

func TestTheOrdersOfAResidentShareItsCPUTime(t *testing.T) {
	var p Pool
	defer p.Close()
	var used time.Duration
	ctx := Metered(t.Context(), func(now time.Duration) bool {
		used = now
		return false
	})

	_, err := p.Run(ctx, "burn")
	first := used
	residentOf(ctx, t, &p)
	if err != nil || first < burned || first+used != p.idle[0].charged {
		t.Errorf("the orders were charged %v and %v of %v: %v", first, used, p.idle[0].charged, err)
	}
}

// trigger is a writer that calls a function.
type trigger func()

func (f trigger) Write(text []byte) (int, error) {
	f()
	return len(text), nil
}

func TestTheEndOfAResidentCostsOnlyItsOrder(t *testing.T) {
	interrupted, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	for name, row := range map[string]struct {
		ctx         context.Context
		order, last string
	}{
		"an error":     {t.Context(), "fail", "no memory"},
		"an interrupt": {Followed(interrupted, trigger(interrupt)), "hang", "interrupt"},
		"a kill":       {Metered(t.Context(), func(time.Duration) bool { return true }), "hang", ""},
	} {
		var p Pool
		before := residentOf(t.Context(), t, &p)
		last, err := p.Run(row.ctx, row.order)
		if err == nil || row.last != "" && last != row.last || residentOf(t.Context(), t, &p) == before {
			t.Errorf("after %s: %q, %v; want an error, and a new resident", name, last, err)
		}
		p.Close()
	}
}
