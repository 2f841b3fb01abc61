package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"raftlab/harness"
)

var (
	_ harness.Commander     = (*System)(nil)
	_ harness.Administrator = (*System)(nil)
)

// Commands returns the commands of etcd's guide "Maintenance". Their routes are in api/etcdserverpb/rpc.proto.
func (*System) Commands() []string { return []string{"compact", "defragment", "snapshot"} }

func (s *System) RunCommand(ctx context.Context, c harness.Cluster, node, name string) error {
	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return err
	}

	switch name {
	case "compact":
		now, err := s.status(ctx, endpoint)
		if err != nil {
			return err
		}
		return s.call(ctx, endpoint, "/v3/kv/compaction", map[string]any{"revision": now.Header.Revision, "physical": true}, &struct{}{})
	case "defragment":
		return s.call(ctx, endpoint, "/v3/maintenance/defragment", map[string]any{}, &struct{}{})
	case "snapshot":
		return s.download(ctx, endpoint)
	}
	return fmt.Errorf("%w: etcd has no command %s", harness.ErrUnsupported, name)
}

// download reads a snapshot of the database, as a backup does, and discards it. The status is 200 even if the stream ends with an error.
func (s *System) download(ctx context.Context, endpoint string) error {
	resp, err := s.send(ctx, endpoint, "/v3/maintenance/snapshot", map[string]any{})
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	decoder := json.NewDecoder(resp.Body)
	for {
		var part struct{ Error json.RawMessage }
		switch err := decoder.Decode(&part); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("etcd: snapshot: %w", err)
		case part.Error != nil:
			return fmt.Errorf("etcd: snapshot: %s", part.Error)
		}
	}
}

// Performs is true only for a transfer. A removed member of etcd can return only without its data.
func (*System) Performs(t harness.Task) bool { return t == harness.TransferTask }

func (s *System) Perform(ctx context.Context, c harness.Cluster, t harness.Task, node, other string) error {
	if !s.Performs(t) {
		return fmt.Errorf("%w: etcd has no command %s", harness.ErrUnsupported, t)
	}

	endpoint, err := c.Endpoint(ctx, other)
	if err != nil {
		return err
	}
	next, err := s.status(ctx, endpoint)
	if err == nil {
		endpoint, err = c.Endpoint(ctx, node)
	}
	if err != nil {
		return err
	}

	id := strconv.FormatUint(uint64(next.Header.Member), 10)
	return s.call(ctx, endpoint, "/v3/maintenance/transfer-leadership", map[string]any{"targetID": id}, &struct{}{})
}
