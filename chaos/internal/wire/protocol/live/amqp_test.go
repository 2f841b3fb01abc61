//go:build live

package live

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestRabbitMQ(t *testing.T) {
	t.Parallel()
	h := newHost(t)

	// The node would start an epmd that outlives the test, unless it finds one.
	epmd := freePort()
	h.serve("epmd running", "epmd", "-d", "-address", "127.0.0.1", "-port", epmd)
	config := h.write("rabbitmq.conf", "listeners.tcp.1 = "+h.address+"\ndefault_user = app\ndefault_pass = "+password+
		"\ndistribution.listener.interface = 127.0.0.1\n")
	h.env = []string{
		"ERL_EPMD_PORT=" + epmd, "RABBITMQ_DIST_PORT=" + freePort(), "RABBITMQ_NODENAME=live@localhost", "RABBITMQ_CONFIG_FILE=" + config,
		"RABBITMQ_MNESIA_BASE=" + h.dir, "RABBITMQ_LOG_BASE=" + h.dir, "RABBITMQ_ENABLED_PLUGINS_FILE=" + h.write("plugins", "[]."),
		"RABBITMQ_ALLOW_INPUT=1", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-noinput +S 1 +sbwt none",
	}
	h.serve("completed with", "/usr/lib/rabbitmq/bin/rabbitmq-server")

	r := newRelay(t, "amqp", h.address)
	conn := must(amqp.Dial("amqp://app:" + password + "@" + r.address + "/?heartbeat=2"))
	defer conn.Close()
	channel := must(conn.Channel())
	must(channel.QueueDeclare("jobs", false, false, false, false, nil))
	check(channel.Confirm(false))
	r.expect("login | setup", "reply to login | reply setup", "queue.declare jobs", "reply to queue.declare jobs | reply")

	publish := func(body string) {
		must(channel.PublishWithDeferredConfirm("", "jobs", false, false, amqp.Publishing{Body: []byte(body)})).Wait()
	}
	get := func() amqp.Delivery {
		delivery, _, err := channel.Get("jobs", false)
		return must(delivery, err)
	}

	get()
	publish(`{"order":123456701}`)
	check(get().Ack(false))
	r.expect("empty reply to basic.get jobs | reply empty", "basic.publish jobs | durable id=1",
		"reply to basic.publish jobs | reply durable id=1",
		"reply to basic.get jobs | reply durable id=1", "basic.ack | durable id=1")

	const waits = " waits(basic.consume jobs)"
	worker := must(conn.Channel())
	deliveries := must(worker.Consume("jobs", "worker", false, false, false, false, nil))
	must(worker.PublishWithDeferredConfirm("", "jobs", false, false, amqp.Publishing{Body: []byte("123456702")}))
	check((<-deliveries).Reject(false))
	r.expect("basic.consume jobs |"+waits, "basic.deliver jobs | durable id=2"+waits, "basic.reject | durable id=2"+waits,
		"heartbeat |"+waits)

	check(worker.Cancel("worker", false))
	temporary := must(worker.QueueDeclare("", false, true, true, false, nil))
	must(worker.Consume(temporary.Name, "", false, false, false, false, nil))
	mustFail(worker.QueueDeclarePassive("missing", false, false, false, false, nil))
	r.expect("basic.cancel", "basic.consume * | waits(basic.consume *)", "error reply to queue.declare missing | reply")
}
