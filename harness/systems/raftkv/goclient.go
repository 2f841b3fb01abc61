package raftkv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// This file executes a request with the Go client. The history gets what the client has returned, never what the node has replied.

// suitsGoClient chooses half of the requests that the Go client can express. It has no stale reads and no backups, chooses its own
// idempotency keys, and writes locks only in Lock. The final reads must show the state of one node.
func (r *request) suitsGoClient() bool {
	isSpecial := func(s calls.Step) bool { return s.Do == calls.Backup || writesLock(s) }
	canExpress := r.op.Once == "" && r.op.Kind != calls.QueryStale && !slices.ContainsFunc(slices.Concat(r.Then, r.Else), isSpecial)
	return canExpress && r.op.Phase != harness.FinalReads && r.routes.IntN(2) == 0
}

// viaGoClient executes the request. If mayFail is true, its mishaps can end the call with an error.
func (r *request) viaGoClient(ctx context.Context, mayFail bool) linearizability.Result {
	app, err := r.client.application(ctx, r.op)
	if err != nil {
		return attempt.Failed("%v", err)
	}
	r.reply.Redirected = len(app.nodes) > 1

	s := scriptFor(r.op, mayFail)
	if r.isListing() {
		s.spare(r.routes.IntN(3))
	}

	c, calling := app.newCall(ctx, r.Writes(), s)
	err = r.settle(r.invoke(calling, app.client))
	c.end(ctx)
	app.report(app.detours.endCall(err == nil && r.reply.Route != watchRoute))

	if r.result.Index == 0 { // only a watch tells its index
		r.result.Index, r.result.Term = c.position()
	}
	return c.complete(r.end(err, r.reply))
}

func (r *request) isListing() bool {
	return len(r.Then) == 1 && (r.Then[0].Do == calls.List || r.Then[0].Do == calls.Level)
}

// settle notes the errors that are answers of the store, and converts the others to the outcome that the client reports.
func (r *request) settle(err error) error {
	e, _ := errors.AsType[*raftd.Error](err)
	switch outcome := raftd.OutcomeOf(err); {
	case outcome == raftd.OK:
		return nil
	case outcome == raftd.Unknown:
		return failure{attempt.Unknown("%v", err)}
	case errors.Is(err, raftd.ErrCondition):
		r.reply.Refused = true
		return nil
	case e != nil && e.Code == notANumber:
		r.reply.NotANumber = true
		return nil
	case e != nil && e.Code == "list_changed": // a mishap has moved the listing to a node without its state
		r.isProvoked = true
	case e != nil && e.Code == keyIsLock:
		r.isProvoked = true
	}
	return failure{attempt.Failed("%v", err)}
}

// invoke mostly executes a single step with its own method, and all else as a transaction.
func (r *request) invoke(ctx context.Context, c *raftd.Client) error {
	isPlain := len(r.Then) == 1 && len(r.If)+len(r.Else) == 0
	switch {
	case isPlain && !r.Writes():
		return r.invokeRead(ctx, c, r.Then[0])
	case r.hasOwnMethod() && r.routes.IntN(5) > 0:
		return r.invokeWrite(ctx, c, r.Then[0])
	}
	return r.invokeTxn(ctx, c)
}

// hasOwnMethod is like hasOwnRoute, but the client has no condition that a key exists, except in Renew. It also has Add.
func (r *request) hasOwnMethod() bool {
	if len(r.If) == 0 {
		return len(r.Then) == 1 && len(r.Else) == 0 && r.Then[0].Do != calls.RenewKey
	}
	onlyMustExist := r.If[0].Absent != nil && !*r.If[0].Absent
	return r.hasOwnRoute() && (!onlyMustExist || r.Then[0].Do == calls.RenewKey)
}

func (r *request) invokeWrite(ctx context.Context, c *raftd.Client, step calls.Step) error {
	var conditions []raftd.Condition
	for _, condition := range r.If {
		if condition.Absent == nil {
			conditions = append(conditions, raftd.IfVersion(raftd.Version(condition.Version)))
		} else if *condition.Absent {
			conditions = append(conditions, raftd.IfAbsent())
		}
	}

	key := r.prefix + step.Key
	switch step.Do {
	case calls.Delete:
		r.reply.Route = "Client.Delete"
		deleted, err := c.Delete(ctx, key, conditions...)
		return r.tell(err, stepReply{Existed: deleted}.of(step))
	case calls.RenewKey:
		r.reply.Route = "Client.Renew"
		return c.Renew(ctx, key, conditions...)
	case calls.DeletePrefix:
		r.reply.Route = "Client.DeletePrefix"
		deleted, kept, err := c.DeletePrefix(ctx, key)
		return r.tell(err, calls.Result{Count: &deleted, Kept: kept})
	case calls.Add:
		r.reply.Route = "Client.Add"
		sum, err := add(ctx, c, key, step)
		return r.tell(err, oneKey(step.Key, calls.Item{Value: strconv.FormatInt(sum, 10)}))
	}

	r.reply.Route = "Client.Put"
	version, err := c.Put(ctx, key, valueOf(step), conditions...)
	return r.tell(err, oneKey(step.Key, calls.Item{Version: calls.Number(version)}))
}

// add expects a step with both a TTL and KeepTTL, or with neither.
func add(ctx context.Context, c *raftd.Client, key string, step calls.Step) (sum int64, err error) {
	if step.TTL == 0 {
		return c.Add(ctx, key, step.By)
	}
	sum, _, err = c.AddInWindow(ctx, key, step.By, milliseconds(step.TTL))
	return sum, err
}

// tell notes the result of a single step, unless its call has returned an error.
func (r *request) tell(err error, result calls.Result) error {
	if err == nil {
		r.reply.Results = []calls.Result{result}
	}
	return err
}

func oneKey(key string, item calls.Item) calls.Result {
	return calls.Result{Keys: map[string]calls.Item{key: item}}
}

func valueOf(put calls.Step) raftd.Value {
	return raftd.Value{Data: []byte(put.Value), ContentType: put.Type, TTL: milliseconds(put.TTL), KeepTTL: put.KeepTTL}
}

// itemOf converts a value that was read. No client writes an empty value, and the checker would take it for one that was not told.
func itemOf(v raftd.Value) calls.Item {
	expires := v.TTL > 0 || v.ExpiresIn > 0
	return calls.Item{Value: cmp.Or(string(v.Data), "(empty)"), Version: calls.Number(v.Version), Type: v.ContentType, Expires: &expires}
}

func (r *request) invokeRead(ctx context.Context, c *raftd.Client, step calls.Step) error {
	key := r.prefix + step.Key
	mayWatch := step.Do == calls.Get || step.Do == calls.List

	switch {
	case mayWatch && r.routes.IntN(4) == 0:
		return r.invokeWatch(ctx, c, step)
	case step.Do == calls.Count:
		r.reply.Route = "Client.Count"
		count, err := c.Count(ctx, key)
		return r.tell(err, calls.Result{Count: &count})
	case step.Do != calls.Get:
		return r.invokeList(ctx, c, step)
	}

	r.reply.Route = "Client.Get"
	value, err := c.Get(ctx, key)
	if errors.Is(err, raftd.ErrNotFound) {
		return r.tell(nil, calls.Result{Keys: map[string]calls.Item{}})
	}
	return r.tell(err, oneKey(step.Key, itemOf(value)))
}

// watchRoute chooses its node apart from the other calls.
const watchRoute = "Client.Watch"

// invokeWatch reads keys as the first event of a watch.
func (r *request) invokeWatch(ctx context.Context, c *raftd.Client, step calls.Step) error {
	r.reply.Route = watchRoute
	watch := c.Watch
	if step.Do == calls.Get {
		watch = c.WatchKey
	}

	for event, err := range watch(ctx, r.prefix+step.Key) {
		if err != nil {
			return err
		}
		keys := map[string]calls.Item{}
		for _, change := range event.Changes {
			keys[strings.TrimPrefix(change.Key, r.prefix)] = itemOf(change.Value)
		}
		if !event.Reset || len(keys) != len(event.Changes) {
			r.client.app.report("the first event of the Go client's watch is not a state with each key once")
		}
		r.result.Index = uint64(event.Index)
		return r.tell(nil, calls.Result{Keys: keys})
	}
	return errors.New("the watch has ended without an event")
}

func (r *request) invokeTxn(ctx context.Context, c *raftd.Client) error {
	t := raftd.Txn{Then: r.opsOf(r.Then), Else: r.opsOf(r.Else)}
	for _, condition := range r.If {
		t.If = append(t.If, checkOf(r.prefix+condition.Key, condition))
	}

	r.reply.Route = "Client.Txn"
	done, err := c.Txn(ctx, t)
	if raftd.OutcomeOf(err) != raftd.OK {
		return err
	}

	executed := r.Then
	r.reply.Refused = !done.Succeeded
	if r.reply.Refused {
		executed = r.Else
	}
	for i, result := range done.Results[:min(len(done.Results), len(executed))] {
		v := result.Value
		step := stepReply{Existed: result.Existed, Version: calls.Number(v.Version), Type: v.ContentType, Value: string(v.Data),
			Deleted: &result.Deleted, Kept: result.Kept}
		r.reply.Results = append(r.reply.Results, step.of(executed[i]))
	}
	return nil
}

func checkOf(key string, c calls.Condition) raftd.Check {
	switch {
	case c.Absent != nil && *c.Absent:
		return raftd.KeyIsAbsent(key)
	case c.Absent != nil:
		return raftd.KeyExists(key)
	case c.Value != "":
		return raftd.KeyHasValue(key, []byte(c.Value))
	}
	return raftd.KeyHasVersion(key, raftd.Version(c.Version))
}

func (r *request) opsOf(steps []calls.Step) (ops []raftd.Op) {
	for _, step := range steps {
		ops = append(ops, opOf(r.prefix+step.Key, step))
	}
	return ops
}

func opOf(key string, step calls.Step) raftd.Op {
	switch step.Do {
	case calls.Put:
		return raftd.OpPut(key, valueOf(step))
	case calls.Add:
		if step.KeepTTL {
			return raftd.OpAdd(key, step.By).WithTTL(milliseconds(step.TTL)).KeepTTL()
		}
		return raftd.OpAdd(key, step.By)
	case calls.Delete:
		return raftd.OpDelete(key)
	case calls.DeletePrefix:
		return raftd.OpDeletePrefix(key)
	case calls.RenewKey:
		return raftd.OpRenew(key)
	}
	return raftd.OpGet(key)
}

// invokeList reads a tree or a level in small pages, and gives other clients the time to change it in between.
func (r *request) invokeList(ctx context.Context, c *raftd.Client, step calls.Step) error {
	r.reply.Route = "Client.List"
	o := raftd.ListOptions{Prefix: r.prefix + step.Key, PageSize: 1 + r.routes.IntN(3)}
	if step.Do == calls.Level {
		o.Delimiter = "/"
	}

	keys := map[string]calls.Item{}
	previous := ""
	for entry, err := range c.ListWith(ctx, o) {
		if err != nil {
			return err
		}
		if entry.Key <= previous {
			r.client.app.report("the Go client has listed " + entry.Key + " after " + previous)
		}
		previous = entry.Key

		name := strings.TrimPrefix(entry.Key, r.prefix)
		keys[name] = itemOf(entry.Value)
		if entry.IsPrefix {
			keys[name] = calls.Item{}
		}
		time.Sleep(pagePause)
	}
	return r.tell(nil, calls.Result{Keys: keys})
}
