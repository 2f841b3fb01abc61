package tap

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/wire/steps"
)

// differences returns a text such as "perhaps lost UPDATE orders".
func (w *world) differences() string {
	var texts []string
	for _, d := range w.Listener.Differences(w.Catalog) {
		text := "lost "
		if d.Doubled {
			text = "doubled "
		}
		if !d.Sure {
			text = "perhaps " + text
		}
		texts = append(texts, text+d.Write.Message)
	}
	return strings.Join(texts, ", ")
}

// play sends the calls of a script. Each has a client, a server and a command, and ends with a semicolon. store is Redis, and db PostgreSQL.
// ID stands for the id of the request, and OTHER for the one before it. A command that ends with ? gets no reply, and one with ! finds no row.
func (w *world) play(ctx context.Context, script string, id int64) error {
	script = strings.NewReplacer("ID", fmt.Sprint(id), "OTHER", fmt.Sprint(id-1)).Replace(script)
	frame := func(kind, body string) string {
		return string(binary.BigEndian.AppendUint32([]byte(kind), uint32(len(body)+4))) + body
	}

	for call := range strings.SplitSeq(script, ";") {
		words := strings.Fields(strings.TrimRight(call, "?!"))
		if len(words) == 0 {
			continue
		}
		if words[0] == "fail" {
			return errReset
		}
		c := w.dial(words[0], words[1])
		command := words[2:]

		var request, reply string
		switch {
		case command[0] == "unreadable":
			request = strings.Repeat("\xfe\x01", 40)
		case words[1] == "api": // the command is the status
			request = fmt.Sprintf("POST /orders/%d HTTP/1.1\r\n\r\n", id)
			reply = fmt.Sprintf("HTTP/1.1 %s X\r\nContent-Length: 0\r\n\r\n", command[0])
		case words[1] == "db":
			c.send(ctx, true, frame("", "\x00\x03\x00\x00user\x00u\x00\x00"))
			c.send(ctx, false, frame("R", "\x00\x00\x00\x00")+frame("Z", "I"))
			request = frame("Q", strings.Join(command, " ")+"\x00")
			reply = frame("C", fmt.Sprintf("%s %d\x00", command[0], 1-strings.Count(call, "!"))) + frame("Z", "I")
		default:
			request = fmt.Sprintf("*%d\r\n", len(command))
			for _, word := range command {
				request += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
			}
			reply = fmt.Sprintf("$9\r\n%d\r\n", id)
		}

		c.send(ctx, true, request)
		if !strings.HasSuffix(call, "?") {
			c.send(ctx, false, reply)
		}
		c.close()
	}
	return nil
}

// playing makes a script the work for each request.
func playing(script string) func(*testing.T, *world) {
	return func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, id int64) error { return w.play(ctx, script, id) }
	}
}

func TestADifferenceIsSureOnlyIfNoCorrectApplicationExplainsIt(t *testing.T) {
	const (
		order  = "api db INSERT INTO orders VALUES (ID);"
		push   = "api store LPUSH jobs ID;"
		pop    = "worker store BRPOP jobs 1;"
		lease  = "worker store BRPOPLPUSH jobs doing 1;"
		ack    = "worker store LREM doing 0 ID;"
		ship   = "worker db UPDATE orders SET shipped = true WHERE n = ID;"
		note   = "worker db INSERT INTO notes VALUES (ID);"
		outbox = "api db INSERT INTO outbox VALUES (ID); worker store XADD jobs * n ID; worker db DELETE FROM outbox WHERE n = ID;"
		swept  = "api db INSERT INTO swept VALUES (ID);"
		aside  = "api db INSERT INTO audit_log VALUES (ID); api store SET order:ID new; api store INCR stats:ID;"
		cancel = "api db INSERT INTO cancellations VALUES (ID);"
		remove = "api db DELETE FROM orders WHERE n = ID;"
		claim  = "worker store SET lock:ID 1 NX;"
		unlock = "worker store DEL lock:ID;"
		status = "worker store SET job:ID state;"

		taken = order + push + pop
		lent  = order + push + lease

		lost        = "lost UPDATE orders"
		perhapsLost = "perhaps " + lost
	)

	for name, c := range map[string]struct{ usual, struck, want string }{
		"a job is taken and dropped":           {taken + ship, taken, lost},
		"a job from an outbox is dropped":      {order + outbox + pop + ship + note, order + outbox + pop, "lost INSERT INTO notes"},
		"a job is acknowledged too early":      {lent + ack + ship, lent + ack, lost},
		"a success stores nothing":             {order + "(load) api 201", "(load) api 201", "lost INSERT INTO orders"},
		"an answer may report an error":        {order + "(load) api 200", "(load) api 200", "perhaps lost INSERT INTO orders"},
		"a job has no order":                   {taken + ship, push + pop, "perhaps lost INSERT INTO orders, " + perhapsLost},
		"an insert is repeated":                {order, order + order, "doubled INSERT INTO orders"},
		"a consumer is not idempotent":         {lent + note + ack, lent + note + lease + note + ack, "doubled INSERT INTO notes"},
		"a lease has not ended":                {lent + ship + ack, lent, perhapsLost},
		"a stream behind an outbox has it":     {outbox + ship, outbox, perhapsLost},
		"a job waits for its next try":         {taken + ship, taken + "worker store ZADD later 1 ID", perhapsLost},
		"a job is back in its queue":           {taken + ship, taken + push, perhapsLost},
		"a job is done at most once":           {taken + claim + ship, taken + claim, perhapsLost},
		"a job is dropped under a lock":        {taken + claim + ship + unlock, taken + claim, lost},
		"a worker has noted its job":           {taken + note + ship, taken + note, perhapsLost},
		"a sweeper may find the row":           {swept + taken + ship, swept + taken, perhapsLost},
		"a procedure may have done the work":   {taken + ship, taken + "worker db CALL repair()", perhapsLost},
		"a worker has a blind connection":      {taken + ship, taken + "worker store unreadable", perhapsLost},
		"a job may be optional":                {taken + ship, order, perhapsLost},
		"a row may stand for an attempt":       {lent + note + ship, lent + note + note + ship, "perhaps doubled INSERT INTO notes"},
		"a refund follows":                     {order, order + order + note, "perhaps doubled INSERT INTO orders"},
		"the load cancels its order":           {taken + cancel + ship, order + push + cancel + pop, perhapsLost},
		"the load deletes its order":           {order + push + remove + pop + ship, order + push + remove + pop, perhapsLost},
		"a worker records its failure":         {taken + status + ship + status, taken + status + status, perhapsLost},
		"a worker records only its start":      {taken + status + ship + status, taken + status, lost},
		"a failed request is compensated":      {order, order + order + "fail", "perhaps doubled INSERT INTO orders"},
		"a write without an id follows":        {order, order + order + "api db UPDATE orders SET a = 1", "perhaps doubled INSERT INTO orders"},
		"a blind connection follows":           {order, order + order + "api db unreadable", "perhaps doubled INSERT INTO orders"},
		"the request has failed":               {taken + ship, taken + "fail", ""},
		"the write is in doubt":                {taken + ship, taken + "worker db UPDATE orders SET a = ID?", ""},
		"the write finds its work done":        {taken + ship, taken + "worker db UPDATE orders SET a = ID!", ""},
		"another service does the work":        {taken + ship, taken + "api db UPDATE orders SET a = ID", ""},
		"a batch without ids does the work":    {taken + ship, taken + "worker db UPDATE orders SET shipped = true", ""},
		"a batch names another id first":       {taken + ship, taken + "worker db UPDATE orders SET a = 1 WHERE n IN (OTHER, ID)", ""},
		"a repair has only the last effect":    {taken + note + ship, order + ship, ""},
		"the store has a blind connection":     {taken + ship, taken + "api db unreadable", ""},
		"an idempotent job comes twice":        {taken + ship, taken + ship + push + pop + ship, ""},
		"a row is replaced":                    {order, order + "api db DELETE FROM orders WHERE n = ID;" + order, ""},
		"caches and bookkeeping are left out":  {order + aside, order, ""},
		"caches and bookkeeping are done anew": {order + aside, order + aside + aside, ""},
	} {
		inWorld(t, playing(c.usual), func(t *testing.T, w *world) {
			w.Catalog.Idle = append(w.Catalog.Idle, idle("db", "worker", "empty reply to SELECT FROM swept"))
			playing(c.struck)(t, w)
			w.execute(t.Context(), "", time.Minute)

			if got := w.differences(); got != c.want {
				t.Errorf("%s: the differences are %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestALoadThatIgnoresAnErrorHasNoWorkAccepted(t *testing.T) {
	for _, answer := range []string{"(load) api 503", "(load) api 201?"} {
		inWorld(t, playing("api db INSERT INTO orders VALUES (ID); (load) api 201"), func(t *testing.T, w *world) {
			id := w.NewID()
			w.Listener.BeginRequest("", id)
			w.Listener.EndRequest(id, w.play(t.Context(), answer, id) == nil)

			if got := w.differences(); got != "" {
				t.Errorf("after %s, the differences are %q", answer, got)
			}
		})
	}
}

func TestARequestThatComesTwiceIsNeverSurelyDoubled(t *testing.T) {
	for _, executions := range []int{1, 2} { // the load may repeat it by itself
		inWorld(t, nil, func(t *testing.T, w *world) {
			id := w.NewID()
			for range executions {
				w.Listener.BeginRequest("", id)
			}
			w.Request(t.Context(), "", id)
			w.Request(t.Context(), "", id)

			if got := w.differences(); got != "perhaps doubled INCR charged:ID" {
				t.Errorf("with %d executions, the differences are %q", executions, got)
			}
		})
	}
}

func TestAWriteThatVariesWithoutFaultsExcusesNoLoss(t *testing.T) {
	const item = "api db INSERT INTO items VALUES (ID);"
	const taken = "api db INSERT INTO coupons VALUES (ID); api store LPUSH jobs ID; worker store BRPOP jobs 1;"
	varying := func(_ *testing.T, w *world) {
		w.charge = func(ctx context.Context, id int64) error {
			return w.play(ctx, strings.Repeat(item, 1+int(id%2))+taken+"worker db UPDATE orders SET a = ID", id)
		}
	}

	inWorld(t, varying, func(t *testing.T, w *world) {
		w.Catalog = w.Catalog.Without(steps.Kind{Sender: "api", Receiver: "db", Message: "INSERT INTO coupons"})
		playing(item+taken)(t, w)
		w.execute(t.Context(), "", time.Minute)

		if got := w.differences(); got != "lost UPDATE orders" {
			t.Errorf("the differences are %q", got)
		}
	})
}

func TestARequestThatCanFailNoCheckIsNotCountedAsCompared(t *testing.T) {
	for _, further := range []string{"api db UPDATE orders SET a = 1", "api store LPUSH jobs ID"} {
		inWorld(t, playing("api db INSERT INTO orders VALUES (ID);"+further), func(t *testing.T, w *world) {
			request := &w.Catalog.Requests[0]
			request.Stored = request.Stored[:1] // a baseline of 7b0146f0 has only the writes that add something

			if got := w.Listener.Compared(w.Catalog); got > 0 {
				t.Errorf("with %s, %d requests were compared", further, got)
			}
		})
	}
}

func TestTheListenerTellsAServerErrorFromARefusal(t *testing.T) {
	for status, want := range map[string]bool{"409": false, "503": true} {
		inWorld(t, playing("(load) api "+status), func(t *testing.T, w *world) {
			if got := w.Listener.ServerErredSince(time.Time{}); got != want {
				t.Errorf("%s is a server error: %v", status, got)
			}
		})
	}
}
