//go:build live

package live

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestNATS(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.serve("Server is ready", "/usr/sbin/nats-server", "-a", "127.0.0.1", "-p", h.port, "--user", "app", "--pass", password,
		"-js", "-sd", h.dir)

	r := newRelay(t, "nats", h.address)
	conn := must(nats.Connect(r.address, nats.UserInfo("app", password), nats.Timeout(patience)))
	defer conn.Close()
	r.expect("greeting | setup", "login | setup", "reply to login | reply setup")

	const waits = " waits(SUB prices.*)"
	subscription := must(conn.Subscribe("prices.*", func(m *nats.Msg) { m.Respond([]byte("PUB 17 euros\r\n")) }))
	check(conn.Flush())
	must(conn.Request("prices.17", []byte("order 123456701"), patience))
	r.expect("PUB prices.* | durable id=1"+waits, "MSG prices.* | durable id=1"+waits, "PUB * | durable"+waits,
		"reply to PUB prices.* | reply durable id=1"+waits)

	check(subscription.Unsubscribe())
	mustFail(conn.Request("nobody", nil, patience))
	r.expect("error reply to PUB nobody | reply durable")

	ctx := t.Context()
	js := must(jetstream.New(conn))
	stream := must(js.CreateStream(ctx, jetstream.StreamConfig{Name: "JOBS", Subjects: []string{"jobs"}}))
	consumer := must(stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: "workers"}))
	const pull = "PUB $JS.API.CONSUMER.MSG.NEXT.JOBS.workers"

	batch := must(consumer.Fetch(1, jetstream.FetchMaxWait(time.Minute)))
	r.expect(pull + " | durable waits(" + pull + ")")

	direct := must(nats.Connect(h.address, nats.UserInfo("app", password), nats.Timeout(patience)))
	defer direct.Close()
	check(direct.Publish("jobs", []byte("123456702")))
	check((<-batch.Messages()).DoubleAck(ctx))
	r.expect("MSG jobs | durable id=2", "PUB $JS.ACK.JOBS.workers.* | durable")

	<-must(consumer.FetchNoWait(1)).Messages()
	r.expect("empty reply to " + pull + " | reply empty")
}
