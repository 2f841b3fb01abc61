package server

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/tidwall/btree"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/lockqueue"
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
		f = cmp.Or(checkCount(x.r, p), checkListCondition(x.r.Header))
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
	switch {
	case f != nil:
		return f
	case x.r.Header.Get(headerListing) != "":
		return k.serveListing(x, p)
	}

	page, f := k.reservePage(x, p, func() (listPage, *failure) { return k.currentPage(x, p) })
	if f != nil {
		return f
	}
	k.sendPage(x, p, page)
	return nil
}

// reservePage reads a page, and reserves the memory for its reply. A request that must wait keeps no page meanwhile, and reads it again.
func (k *keyHandler) reservePage(x *exchange, p parameters, read func() (listPage, *failure)) (listPage, *failure) {
	for {
		page, f := read()
		if f != nil {
			return listPage{}, f
		}

		size := listSize(page.entries, p.values)
		if x.reply.covers(size) || x.reply.tryReserve(k.lists, size) {
			return page, nil
		}
		f = k.reserveReply(x, p, k.lists, size)
		if f != nil {
			return listPage{}, f
		}
	}
}

// headerTreeSize has the number of keys with the prefix of a list. A node sends it with a first page, and a client may repeat it beside the
// parameter at. The node then needs no history of changes to see that the tree is the same, so writes to other keys cannot end the list.
const headerTreeSize = "Raft-Tree-Size"

// currentPage reads a page of the current keys, and refuses it if it may differ from the state that the parameter at names.
func (k *keyHandler) currentPage(x *exchange, p parameters) (listPage, *failure) {
	view := k.store.View()
	if k.store.Unloaded(view.At) {
		return listPage{}, isLoading
	}

	page := pageOf(view, p, x.r.Header.Get(lockqueue.HeaderContender))
	if p.at == 0 && page.next != "" {
		x.setHeader(headerTreeSize, strconv.Itoa(view.Count(p.prefix, "", "")))
	}

	changed := k.checkUnchanged(p, page.next, view.At)
	if changed == nil {
		page.index = cmp.Or(p.at, page.index)
		return page, nil
	}

	// The page keeps the current index, which saves the next page this walk over the tree.
	size, err := strconv.Atoi(x.r.Header.Get(headerTreeSize))
	sameTree := err == nil && view.Count(p.prefix, "", "") == size && unchangedSince(view, p.at).Count(p.prefix, "", "") == size
	if !sameTree {
		return listPage{}, changed
	}
	return page, nil
}

// unchangedSince returns the keys that no entry after `at` has written.
func unchangedSince(view kv.View, at raft.Index) kv.View {
	return view.AsOf(at, new(btree.Map[string, *kv.Item]))
}

// checkUnchanged refuses a page that was read at `now` and may differ from the state that the parameter at names. `next` is the last name
// on the page, or empty on the last page.
func (k *keyHandler) checkUnchanged(p parameters, next string, now kv.Position) *failure {
	onPage := func(c *kv.Change) bool {
		if c.Prefix && strings.HasPrefix(p.prefix, c.Key) {
			return true
		}

		name, _ := kv.Branch(c.Key, p.prefix, p.delimiter)
		reachesPage := name > p.after || c.Prefix && strings.HasPrefix(p.after, c.Key)
		return strings.HasPrefix(c.Key, p.prefix) && reachesPage && (next == "" || name <= next)
	}

	if k.hub.Unchanged(cmp.Or(p.at, now.Index), now.Index, onPage) {
		return nil
	}
	return listChanged(p)
}

func listChanged(p parameters) *failure {
	return refuse(http.StatusConflict, "list_changed", "the listed keys may have changed since index %d, and this node no longer has that state; restart the listing", p.at)
}

// pageOf reads a page. With values, it ends before they exceed the size of the largest value, or one page could take a gigabyte.
//
// A contender gets only its part of the queue, if this is the whole list: the parts of two moments would not fit together.
func pageOf(view kv.View, p parameters, contender string) listPage {
	page := listPage{index: view.At.Index, read: view.At}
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
	if page.ahead > 0 {
		b = strconv.AppendInt(append(b, `,"ahead":`...), int64(page.ahead), 10)
	}
	return append(b, "}\n"...)
}

func (k *keyHandler) appendListedKey(b []byte, e kv.Entry, withValue bool) []byte {
	b = appendString(append(b, `{"key":`...), e.Key)
	b = strconv.AppendUint(append(b, `,"etag":"\"`...), uint64(e.Item.ModIndex), 10)
	b = strconv.AppendInt(append(b, `\"","size":`...), int64(len(e.Item.Value)), 10)
	b = appendString(append(b, `,"content_type":`...), e.Item.ContentType)
	if e.Item.TTL() != 0 {
		b = strconv.AppendInt(append(b, `,"ttl_ms":`...), e.Item.TTL().Milliseconds(), 10)
		b = strconv.AppendInt(append(b, `,"expires_in_ms":`...), k.store.TimeLeft(*e.Item).Milliseconds(), 10)
		b = strconv.AppendBool(append(b, `,"lock":`...), kv.LockToken(e.Key, e.Item) != 0)
	}
	if !withValue {
		return append(b, '}')
	}

	isText := utf8.Valid(e.Item.Value)
	if isText {
		b = append(b, `,"value":"`...)
	} else {
		b = append(b, `,"base64":"`...)
	}
	return append(changes.AppendValue(b, e.Item.Value, isText), `"}`...)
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
