//go:build live

package live

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver"
	wire "go.mongodb.org/mongo-driver/v2/x/mongo/driver/wiremessage"
)

// FerretDB 1 has no transactions, repeated writes, change streams, streamed heartbeats or compression, and Debian has no MongoDB. So for
// these, the real driver talks to fixed replies of a primary.

type primary struct {
	compressor string
	hangsUp    atomic.Bool // at the next commit
}

func (p *primary) listen(t *testing.T) string {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for p.answer(conn) {
				}
			}()
		}
	}()
	return listener.Addr().String()
}

func (p *primary) replyTo(command string) []byte {
	reply := bson.M{"n": 1}
	switch command {
	case "hello", "isMaster":
		reply = bson.M{"ismaster": true, "helloOk": true, "setName": "set", "maxWireVersion": 25, "logicalSessionTimeoutMinutes": 30,
			"maxBsonObjectSize": 1 << 24, "maxMessageSizeBytes": 1 << 25, "maxWriteBatchSize": 1000, "compression": bson.A{p.compressor},
			"topologyVersion": bson.M{"processId": bson.ObjectID{1}, "counter": int64(1)}}
	case "aggregate":
		reply = bson.M{"cursor": bson.M{"id": int64(7), "ns": "shop.orders", "firstBatch": bson.A{}}}
	case "getMore":
		event := bson.M{"_id": bson.M{"_data": "a"}, "fullDocument": bson.M{"order": 123456704}}
		reply = bson.M{"cursor": bson.M{"id": int64(7), "ns": "shop.orders", "nextBatch": bson.A{event}}}
	case "bulkWrite":
		reply = bson.M{"nInserted": 1, "nErrors": 0, "cursor": bson.M{"id": int64(0), "ns": "admin.$cmd.bulkWrite", "firstBatch": bson.A{}}}
	}
	reply["ok"] = 1.0
	return must(bson.Marshal(reply))
}

// answer serves one request, and reports whether the connection goes on.
func (p *primary) answer(conn net.Conn) bool {
	header := make([]byte, 16)
	if _, err := io.ReadFull(conn, header); err != nil {
		return false
	}
	body := make([]byte, binary.LittleEndian.Uint32(header)-16)
	if _, err := io.ReadFull(conn, body); err != nil {
		return false
	}

	_, answered, _, opcode, _, _ := wire.ReadHeader(append(header, body...))
	send := func(opcode wire.OpCode, body []byte) {
		number := wire.NextRequestID()
		conn.Write(append(wire.AppendHeader(nil, int32(16+len(body)), number, answered, opcode), body...))
		answered = number
	}
	if opcode == wire.OpQuery {
		send(wire.OpReply, append(wire.AppendReplyNumberReturned(make([]byte, 16), 1), p.replyTo("hello")...))
		return true
	}

	compression := driver.CompressionOpts{ZlibLevel: wire.DefaultZlibLevel, ZstdLevel: wire.DefaultZstdLevel}
	if opcode == wire.OpCompressed {
		compression.UncompressedSize, body, _ = wire.ReadCompressedUncompressedSize(body[4:])
		compression.Compressor, body, _ = wire.ReadCompressedCompressorID(body)
		body = must(driver.DecompressPayload(body, compression))
	}

	flags, sections, _ := wire.ReadMsgFlags(body)
	command := bson.Raw(sections[1:]).Index(0).Key()
	reply := append(make([]byte, 5), p.replyTo(command)...) // after the flags and the type of the section
	switch {
	case flags&wire.MoreToCome != 0:
	case command == "commitTransaction" && p.hangsUp.Swap(false):
		return false
	case flags&wire.ExhaustAllowed != 0:
		reply[0] = byte(wire.MoreToCome)
		send(wire.OpMsg, reply)
		send(wire.OpMsg, reply)
	case opcode == wire.OpCompressed:
		head := wire.AppendCompressedOriginalOpCode(nil, wire.OpMsg)
		head = wire.AppendCompressedUncompressedSize(head, int32(len(reply)))
		head = wire.AppendCompressedCompressorID(head, compression.Compressor)
		send(wire.OpCompressed, append(head, must(driver.CompressPayload(reply, compression))...))
	default:
		send(wire.OpMsg, reply)
	}
	return true
}

func TestMongoDBSessions(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	server := &primary{}
	r := newRelay(t, "mongodb-sessions", server.listen(t))
	db := connectMongo(t, r.address, "")
	orders := db.Collection("orders")
	r.expect("hello", "reply to hello | reply")

	session := must(db.Client().StartSession())
	transact := func(id int, result error) (any, error) {
		return session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
			return must(orders.InsertOne(ctx, bson.M{"order": id})), result
		})
	}
	must(transact(123456701, nil))
	mustFail(transact(123456702, io.EOF))
	r.expect("insert orders | id=1 tx=1", "commitTransaction | durable id=1 tx=1 doubt(insert orders 1)",
		"reply to commitTransaction | reply durable id=1 tx=1 stored(insert orders 1)", "reply to abortTransaction | reply id=2 tx=2")

	unacknowledged := options.Collection().SetWriteConcern(writeconcern.Unacknowledged())
	must(db.Collection("visits", unacknowledged).InsertOne(ctx, bson.M{}))
	r.expect("insert visits | durable")

	insert := mongo.NewClientInsertOneModel().SetDocument(bson.M{"order": 123456703})
	must(db.Client().BulkWrite(ctx, []mongo.ClientBulkWrite{{Database: "shop", Collection: "orders", Model: insert}}))
	must(orders.Watch(ctx, mongo.Pipeline{})).Next(ctx)
	r.expect("reply to bulkWrite orders | reply durable id=3", "reply to aggregate orders | reply",
		"tailing getMore orders | durable waits(tailing getMore orders)", "reply to tailing getMore orders | reply durable id=4")

	server.hangsUp.Store(true) // so the driver commits again on a new connection
	must(transact(123456705, nil))
	r.expectStored("insert orders", 2)
}

func TestMongoDBCompression(t *testing.T) {
	t.Parallel()
	for _, compressor := range []string{"snappy", "zlib", "zstd"} {
		t.Run(compressor, func(t *testing.T) {
			server := &primary{compressor: compressor}
			r := newRelay(t, "mongodb-"+compressor, server.listen(t))
			db := connectMongo(t, r.address, "&serverMonitoringMode=poll&compressors="+compressor)

			must(db.Collection("orders").InsertOne(t.Context(), bson.M{"order": "1234567 123456701"}))
			r.expect("insert orders | durable id=1 …", "reply to insert orders | reply durable id=1 stored(insert orders 1)")
		})
	}
}
