package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"raftlab/internal/history/calls"
)

// change returns the revision of a transaction, unless it has only deleted missing keys.
func (s *steps) change() (any, error) {
	changes, err := calls.Parse[calls.Changes](s.op.Value)
	if err != nil {
		return nil, err
	}

	var requests []object
	for _, name := range changes.Keys() {
		key := []byte(s.op.Key + "/" + name)
		if value := changes[name]; value != nil {
			requests = append(requests, object{"requestPut": object{"key": key, "value": []byte(*value)}})
		} else {
			requests = append(requests, object{"requestDeleteRange": object{"key": key}})
		}
	}

	var reply struct {
		Header    header
		Responses []struct {
			Delete *struct{ Deleted number } `json:"response_delete_range"`
		}
	}
	if err := s.write("/kv/txn", object{"success": requests}, &reply); err != nil {
		return nil, err
	}

	for _, r := range reply.Responses {
		if r.Delete == nil || r.Delete.Deleted > 0 {
			return reply.Header.Revision, nil
		}
	}
	return nil, nil
}

// follow reads a watch of the gateway. Over HTTP/1, a client can send requests only before the first reply, so it asks for progress
// only when it opens the stream.
func (c *client) follow(ctx context.Context, feed string, from calls.Watching, deliver func(...calls.Message)) error {
	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return err
	}

	key, end := keysOf(feed)
	create := object{"key": key, "range_end": end, "start_revision": from.After + 1, "progress_notify": true}
	body := calls.Text(object{"create_request": create})
	if from.Progress {
		body += calls.Text(object{"progress_request": object{}})
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.system.ClientAddress(endpoint)+"/v3/watch", nil)
	if err != nil {
		return err
	}
	resp, _, err := c.sender.Do(req, []byte(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	decoder := json.NewDecoder(resp.Body)
	created := false
	for {
		var m watchMessage
		err := decoder.Decode(&m)
		switch {
		case err != nil:
			return err
		case m.Error != nil || resp.StatusCode != http.StatusOK:
			return fmt.Errorf("%s: %.200s", resp.Status, string(m.Error))
		case m.Result.Compacted != 0: // a watch can begin at the compacted revision itself
			deliver(calls.Message{Position: calls.Number(m.Result.Compacted - 1), Gap: true})
			return fmt.Errorf("the history was compacted at revision %d", m.Result.Compacted)
		case m.Result.Canceled:
			return fmt.Errorf("the node cancelled the watch: %s", m.Result.Reason)
		}

		created = created || m.Result.Created
		if created { // a notice of progress before the confirmation does not refer to this watch
			deliver(m.messages(string(key))...)
		}
	}
}

// messages returns one event for each revision. A reply without events is a notice of progress, except for the first one.
func (m watchMessage) messages(prefix string) (messages []calls.Message) {
	if len(m.Result.Events) == 0 && !m.Result.Created {
		return []calls.Message{{Position: calls.Number(m.Result.Header.Revision)}}
	}

	for _, e := range m.Result.Events {
		key := strings.TrimPrefix(string(e.Pair.Key), prefix)
		position := calls.Number(e.Pair.Mod)
		again := false
		if n := len(messages); n > 0 {
			_, again = messages[n-1].Changes[key] // an event that comes twice must stay visible
		}
		if len(messages) == 0 || messages[len(messages)-1].Position != position || again {
			messages = append(messages, calls.Message{Position: position, Changes: calls.Changes{}})
		}

		value := new(string(e.Pair.Value))
		if e.Type == "DELETE" {
			value = nil
		}
		messages[len(messages)-1].Changes[key] = value
	}
	return messages
}
