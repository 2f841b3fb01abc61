//go:build live

package live

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/FerretDB/FerretDB/ferretdb"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// startFerretDB returns the address of a server in this process. As a library, FerretDB has no telemetry (ferretdb.New).
func startFerretDB(t *testing.T) string {
	address := "127.0.0.1:" + freePort()
	server := must(ferretdb.New(&ferretdb.Config{
		Listener:  ferretdb.ListenerConfig{TCP: address},
		Logger:    slog.New(slog.DiscardHandler),
		Handler:   "sqlite",
		SQLiteURL: "file:" + t.TempDir() + "/",
	}))

	var running sync.WaitGroup
	running.Go(func() { server.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return address
}

func connectMongo(t *testing.T, address, parameters string) *mongo.Database {
	client := must(mongo.Connect(options.Client().ApplyURI("mongodb://" + address + "/?directConnection=true&maxPoolSize=1" + parameters)))
	t.Cleanup(func() { client.Disconnect(t.Context()) })
	return client.Database("shop")
}

func TestMongoDB(t *testing.T) {
	t.Parallel()
	server := startFerretDB(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	t.Run("commands", func(t *testing.T) {
		r := newRelay(t, "mongodb-ferretdb", server)
		db := connectMongo(t, "app:"+password+"@"+r.address, "&authMechanism=PLAIN")
		orders := db.Collection("orders")

		must(orders.InsertOne(ctx, bson.M{"_id": int32(123456701), "note": password}))
		mustFail(orders.InsertOne(ctx, bson.M{"_id": int32(123456701)}))
		must(orders.InsertOne(ctx, bson.M{"order": 123456702.0, "state": "new"}))
		must(orders.InsertOne(ctx, bson.M{"items": bson.A{bson.Regex{Pattern: "a"}, nil, []byte{1}, bson.M{"of": int64(123456703)}}}))
		r.expect("handshake | setup", "login | setup", "insert orders | durable id=1 doubt(insert orders 1)",
			"reply to insert orders | reply durable id=1 stored(insert orders 1)", "error reply to insert orders | reply durable id=1",
			"insert orders | durable id=2 …", "insert orders | durable id=3 …")
		r.expectStored("insert orders", int(must(orders.CountDocuments(ctx, bson.M{}))))

		for _, id := range []int{123456701, 123456709} {
			must(orders.UpdateByID(ctx, id, bson.M{"$inc": bson.M{"paid": 1}}))
			orders.FindOneAndUpdate(ctx, bson.M{"state": "new"}, bson.M{"$set": bson.M{"state": "taken"}})
		}
		r.expect("reply to update orders | reply durable id=1 stored(update orders 1)", "reply to findAndModify orders | reply durable id=2",
			"empty reply to update orders | reply empty durable id=9", "empty reply to findAndModify orders | reply empty")

		orders.FindOne(ctx, bson.M{"name": "order-123456704"})
		check(must(orders.Find(ctx, bson.M{}, options.Find().SetBatchSize(2))).All(ctx, &[]bson.M{}))
		check(orders.Distinct(t.Context(), "none", bson.M{}).Err()) // FerretDB refuses a deadline here
		must(orders.DeleteOne(ctx, bson.M{"_id": 123456701}))
		mustFail(db.RunCommand(ctx, bson.M{"unknown": password}).Raw())
		r.expect("empty reply to find orders | reply empty id=4", "getMore orders", "reply to getMore orders | reply …",
			"empty reply to distinct orders | reply empty", "reply to delete orders | reply durable id=1", "error reply to unknown | reply")

		check(db.CreateCollection(ctx, "jobs", options.CreateCollection().SetCapped(true).SetSizeInBytes(1<<16)))
		jobs := db.Collection("jobs")
		must(jobs.InsertOne(ctx, bson.M{}))
		tail := must(jobs.Find(ctx, bson.M{}, options.Find().SetCursorType(options.Tailable).SetBatchSize(1)))
		for tail.TryNext(ctx) {
		}
		must(jobs.InsertOne(ctx, bson.M{"order": 123456705}))
		tail.Next(ctx)
		r.expect("create jobs | durable", "tailing getMore jobs | durable waits(tailing getMore jobs)",
			"empty reply to tailing getMore jobs | reply empty", "reply to tailing getMore jobs | reply durable id=5")
	})

	t.Run("large", func(t *testing.T) {
		r := newRelay(t, "mongodb-large", server)
		pages := connectMongo(t, r.address, "").Collection("pages")
		must(pages.InsertOne(ctx, bson.M{"text": strings.Repeat("x", 1<<20) + " 123456706"}))
		check(pages.FindOne(ctx, bson.M{}).Err())
		r.expect("reply to insert pages | reply durable id=6 stored(insert pages 6)", "reply to find pages | reply id=6")
	})
}
