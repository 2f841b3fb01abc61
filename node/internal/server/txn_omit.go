package server

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/mergedread"
)

// readOmittingLarge serves a transaction with the parameter of package mergedread.
func (k *keyHandler) readOmittingLarge(x *exchange, p parameters, t *kv.Txn) *failure {
	if !t.ReadsOnly() || len(t.If) > 0 || t.Else != nil {
		return refuse(http.StatusBadRequest, "bad_parameter", `%s is only valid for a transaction that has nothing but gets in "then"`, mergedread.Parameter)
	}
	answered, f := k.awaitRead(x, p)
	if f != nil || answered {
		return f
	}

	keys := make([]string, len(t.Then))
	for i := range t.Then {
		keys[i] = t.Then[i].Key
	}
	items, at := k.store.GetAll(keys)
	if k.store.Unloaded(at) {
		return isLoading
	}

	k.readPosition(x, p, at)
	k.sendBuilt(x, k.results, k.smallReply(keys, items))
	return nil
}

// smallReply returns a txnReply with as many of the items as fit, smallest first. A missing key has a nil item.
func (k *keyHandler) smallReply(keys []string, items []*kv.Item) []byte {
	const begin, end = `{"succeeded":true,"results":[`, "]}\n"

	buffer := pageBuffers.Get().(*[]byte)
	defer pageBuffers.Put(buffer)
	encoded := (*buffer)[:0] // all results, in any order
	defer func() { *buffer = encoded }()

	results := make([][]byte, len(keys))
	size := len(begin) + len(end)
	var small []int // indexes of items
	for i, item := range items {
		start := len(encoded)
		encoded = appendWithoutValue(encoded, keys[i], item != nil)
		results[i] = encoded[start:]
		size += len(results[i]) + len(",")
		if item != nil && len(item.Value) <= mergedread.ValueBytesMax {
			small = append(small, i)
		}
	}

	slices.SortFunc(small, func(a, b int) int { return cmp.Compare(len(items[a].Value), len(items[b].Value)) })
	for _, i := range small {
		start := len(encoded)
		encoded = k.appendWithValue(encoded, keys[i], items[i])
		growth := len(encoded) - start - len(results[i])
		if size+growth > mergedread.ReplyBytesMax {
			break
		}
		results[i] = encoded[start:]
		size += growth
	}

	reply := append(make([]byte, 0, size), begin...)
	for _, result := range results {
		reply = append(separated(reply), result...)
	}
	return append(reply, end...)
}

// appendWithoutValue appends the result of a get whose key is missing, or whose value is omitted.
func appendWithoutValue(b []byte, key string, exists bool) []byte {
	b = appendString(append(b, `{"key":`...), key)
	if exists {
		return append(b, `,"existed":true,"omitted":true}`...)
	}
	return append(b, `,"existed":false}`...)
}

// appendWithValue appends the result of a get, with the fields of txnStepReply.
func (k *keyHandler) appendWithValue(b []byte, key string, item *kv.Item) []byte {
	b = appendString(append(b, `{"key":`...), key)
	b = strconv.AppendUint(append(b, `,"existed":true,"version":`...), uint64(item.ModIndex), 10)
	return k.appendItem(b, key, item, true)
}
