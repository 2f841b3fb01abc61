package server

import (
	"cmp"
	"strconv"
	"sync"
	"unicode/utf8"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	changes "raftlab/node/internal/watch"
	"raftlab/raft"
)

// listPage is one page of GET /v1/kv.
type listPage struct {
	entries []kv.Entry
	next    string     // the last name on the page, for the parameter after; empty on the last page
	index   raft.Index // the page shows the state after this entry
	ahead   int        // contenders before that of lockqueue.HeaderContender
	read    kv.Position
}

// list serves GET /v1/kv: sorted keys, in pages. Each page is consistent. The parameter at makes all pages consistent.
func (k *keyHandler) list(x *exchange) *failure {
	if !k.admit(x) {
		return nil
	}
	defer k.release(x)
	p, f := parseParameters(x.r, listParameters...)
	if f == nil {
		f = cmp.Or(checkCount(p), checkListCondition(x.r.Header))
	}
	if f != nil {
		return f
	}
	p.minIndex = max(p.minIndex, p.at)

	f = x.rights.permit(readKeys, p.prefix)
	if f != nil && asksOnlyForIndex(x.r, p) {
		return k.refuseWithIndex(x, p, f)
	}
	if f != nil {
		return f
	}

	if answered, f := k.awaitRead(x, p); f != nil || answered {
		return f
	}
	if p.count {
		return k.countKeys(x, p)
	}
	if p.limit > limitDefault || p.values {
		f = k.lists.admitBuild(x)
	}
	if f != nil {
		return f
	}
	return k.serveListing(x, p)
}

// reservePage reads a page, and reserves the memory for its reply. A request that must wait keeps no page meanwhile, and reads it again.
func (k *keyHandler) reservePage(x *exchange, p parameters, read func() (listPage, *failure)) (listPage, *failure) {
	for {
		page, f := read()
		if f != nil {
			return listPage{}, f
		}

		size := listSize(page.entries, p.values)
		audit.Want(x, k.lists, k.lists.charge(size), k.lists.bytesMax)
		if x.reply.covers(size) || x.reply.tryReserve(k.lists, size) {
			return page, nil
		}
		f = k.reserveReply(x, p, k.lists, size)
		if f != nil {
			return listPage{}, f
		}
	}
}

// pageOf reads a page. With values, it ends before they exceed the size of the largest value, or one page could take a gigabyte.
//
// A contender gets only its part of the queue, if this is the whole list: the parts of two moments would not fit together.
func pageOf(view kv.View, p parameters, contender string) listPage {
	page := listPage{read: view.At}
	if contender != "" && p.after == "" && p.delimiter == "" {
		queue, ahead := queuePage(view, p.prefix, contender)
		if len(queue) <= p.limit && listSize(queue, p.values) <= kv.ValueBytesMax {
			page.entries = queue
			page.ahead = ahead
			return page
		}
	}

	entries, more := view.List(p.prefix, p.delimiter, p.after, p.limit)
	for i, bytes := 0, 0; p.values && i < len(entries); i++ {
		if entries[i].Item != nil {
			bytes += len(entries[i].Item.Value)
		}
		if bytes > kv.ValueBytesMax {
			clear(entries[i:])
			entries = entries[:i]
			more = true
		}
	}

	page.entries = entries
	if more {
		page.next = entries[len(entries)-1].Key
	}
	return page
}

// listSize returns an upper bound of the size of the reply with these entries.
func listSize(entries []kv.Entry, values bool) int {
	const fields = len(`{"key":"","etag":"\"18446744073709551615\"","size":1048576,"content_type":""},`)
	size, next := fields, 0
	for _, e := range entries {
		next = quotedSize(e.Key)
		size += fields + next
		if e.Item == nil {
			continue
		}

		size += len(e.Item.ContentType)
		if e.Item.TTL() != 0 {
			size += len(`,"ttl_ms":31536000000,"expires_in_ms":31536000000,"lock":false`)
		}
		if values {
			size += len(`,"base64":"===="`) + max(quotedSize(e.Item.Value), len(e.Item.Value)*4/3)
		}
	}
	return size + next
}

// pageBuffers saves the allocation of each reply, which would otherwise be most of the cost of a long listing.
var pageBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (k *keyHandler) sendPage(x *exchange, p parameters, page listPage) {
	buffer := pageBuffers.Get().(*[]byte)
	defer pageBuffers.Put(buffer)

	*buffer = k.appendPage((*buffer)[:0], p, page)
	k.readPosition(x, p, page.read)
	k.sendBuilt(x, k.lists, *buffer)
}

// appendPage appends the JSON of a page, as API.md describes it.
func (k *keyHandler) appendPage(b []byte, p parameters, page listPage) []byte {
	b = append(b, `{"keys":[`...)
	for _, e := range page.entries {
		if e.Item != nil {
			b = k.appendListedKey(separated(b), e, p.values)
		}
	}
	b = append(b, ']')

	if p.delimiter != "" {
		b = append(b, `,"prefixes":[`...)
		for _, e := range page.entries {
			if e.Item == nil {
				b = appendString(separated(b), e.Key)
			}
		}
		b = append(b, ']')
	}

	if page.next != "" {
		b = appendString(append(b, `,"next":`...), page.next)
	}
	b = strconv.AppendUint(append(b, `,"index":`...), uint64(page.index), 10)
	b = appendString(append(b, `,"cursor":`...), changes.Cursor{Cluster: k.node.Status().Cluster, Index: page.index}.String())
	if page.ahead > 0 {
		b = strconv.AppendInt(append(b, `,"ahead":`...), int64(page.ahead), 10)
	}
	return append(b, "}\n"...)
}

func (k *keyHandler) appendListedKey(b []byte, e kv.Entry, withValue bool) []byte {
	b = appendString(append(b, `{"key":`...), e.Key)
	b = strconv.AppendUint(append(b, `,"etag":"\"`...), uint64(e.Item.ModIndex), 10)
	b = strconv.AppendInt(append(b, `\"","size":`...), int64(len(e.Item.Value)), 10)
	return k.appendItem(b, e.Key, e.Item, withValue)
}

// appendItem appends the fields that a listed key and the result of a get have in common, and closes the object.
func (k *keyHandler) appendItem(b []byte, key string, item *kv.Item, withValue bool) []byte {
	b = appendString(append(b, `,"content_type":`...), item.ContentType)
	if item.TTL() != 0 {
		b = strconv.AppendInt(append(b, `,"ttl_ms":`...), item.TTL().Milliseconds(), 10)
		b = strconv.AppendInt(append(b, `,"expires_in_ms":`...), k.store.TimeLeft(*item).Milliseconds(), 10)
		b = strconv.AppendBool(append(b, `,"lock":`...), kv.LockToken(key, item) != 0)
	}
	if !withValue {
		return append(b, '}')
	}

	isText := utf8.Valid(item.Value)
	if isText {
		b = append(b, `,"value":"`...)
	} else {
		b = append(b, `,"base64":"`...)
	}
	return append(changes.AppendValue(b, item.Value, isText), `"}`...)
}

// separated prepares a JSON array for its next element.
func separated(array []byte) []byte {
	if array[len(array)-1] == '[' {
		return array
	}
	return append(array, ',')
}

func appendString(b []byte, text string) []byte {
	return append(changes.AppendEscaped(append(b, '"'), text), '"')
}
