package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"raftlab/gallery/client"
)

// commands are those of the pages "Administration" and "Disaster Recovery" in the manual of JetStream, and send what the tool nats sends.
// `other` is the name of a server.
var commands = map[string]func(s *store, ctx context.Context, other string) error{
	"backup": (*store).backup, "edit": (*store).edit, "consumer": (*store).consumer, "reload": (*store).reload,
	"meta-step-down": (*store).metaStepDown, "transfer": (*store).transfer,
	"remove": (*store).remove, "add": (*store).add, "member": (*store).member,
}

func (s *store) command(ctx context.Context, op client.Operation) client.Answer {
	command := commands[string(op.Value)]
	if command == nil {
		return client.Failed(fmt.Errorf("the client has no command %q", op.Value))
	}
	err := command(s, ctx, op.Other)
	if err != nil {
		return client.Unknown(err)
	}
	return client.OK()
}

// request calls the API of the servers.
func request(ctx context.Context, conn *nats.Conn, subject, body string) error {
	reply, err := conn.RequestWithContext(ctx, subject, []byte(body))
	if err != nil {
		return err
	}
	var answer struct{ Error *jetstream.APIError }
	err = json.Unmarshal(reply.Data, &answer)
	if err == nil && answer.Error != nil {
		return answer.Error
	}
	return err
}

// backup downloads the stream, and discards it. The server waits for an answer to each part, and ends with an empty one.
func (s *store) backup(ctx context.Context, _ string) error {
	parts, err := s.data.SubscribeSync(nats.NewInbox())
	if err != nil {
		return err
	}
	defer parts.Unsubscribe()
	err = request(ctx, s.data, "$JS.API.STREAM.SNAPSHOT."+streamName, fmt.Sprintf(`{"deliver_subject":%q,"jsck":true}`, parts.Subject))
	for err == nil {
		var part *nats.Msg
		part, err = parts.NextMsgWithContext(ctx)
		if err == nil && len(part.Data) == 0 {
			break
		}
		if err == nil && part.Reply != "" {
			err = part.Respond(nil)
		}
	}
	return err
}

// update changes the configuration of the stream.
func (s *store) update(ctx context.Context, change func(*jetstream.StreamConfig)) error {
	stream, err := s.js.Stream(ctx, streamName)
	if err != nil {
		return err
	}
	config := stream.CachedInfo().Config
	change(&config)
	_, err = s.js.UpdateStream(ctx, config)
	return err
}

// edit always writes the full number of replicas. What it has read may be from the middle of the command add.
func (s *store) edit(ctx context.Context, _ string) error {
	return s.update(ctx, func(c *jetstream.StreamConfig) {
		c.Description = time.Now().String()
		c.Replicas = replicas
	})
}

// consumer creates a replicated consumer, which is a Raft group of its own, and deletes it.
func (s *store) consumer(ctx context.Context, _ string) error {
	name := "operator-" + s.data.ConnectedServerName()
	_, err := s.js.CreateOrUpdateConsumer(ctx, streamName, jetstream.ConsumerConfig{Durable: name})
	if err != nil {
		return err
	}
	return s.js.DeleteConsumer(ctx, streamName, name)
}

// asSystem sends a request as the user of the system account in nats.conf.
func (s *store) asSystem(ctx context.Context, subject string) error {
	conn, err := s.connect(nats.UserInfo("admin", "admin"))
	if err != nil {
		return err
	}
	defer conn.Close()
	return request(ctx, conn, subject, "")
}

func (s *store) reload(ctx context.Context, _ string) error {
	return s.asSystem(ctx, "$SYS.REQ.SERVER."+s.data.ConnectedServerId()+".RELOAD")
}

// metaStepDown replaces the leader of the group that places the streams. The leader of the bucket stays.
func (s *store) metaStepDown(ctx context.Context, _ string) error {
	return s.asSystem(ctx, "$JS.API.META.LEADER.STEPDOWN")
}

// transfer lets the leader of the bucket step down. Before release 2.11, the leader chooses its successor itself.
func (s *store) transfer(ctx context.Context, other string) error {
	body := fmt.Sprintf(`{"placement":{"preferred":%q}}`, other)
	if strings.HasPrefix(s.data.ConnectedServerVersion(), "2.10.") {
		body = ""
	}
	return request(ctx, s.data, "$JS.API.STREAM.LEADER.STEPDOWN."+streamName, body)
}

// remove takes a server out of the group of the bucket, and the server deletes its copy. As there is no fourth server, the answer is
// "peer remap failed", but the removal takes effect (remapStreamAssignment in the server). The lab asks the command member.
func (s *store) remove(ctx context.Context, other string) error {
	return request(ctx, s.data, "$JS.API.STREAM.PEER.REMOVE."+streamName, fmt.Sprintf(`{"peer":%q}`, other))
}

// add scales the bucket up. The configuration still names three replicas after a removal, and only a change of this number selects new
// servers (jsClusteredStreamUpdateRequest in the server).
func (s *store) add(ctx context.Context, other string) error {
	servers, err := s.servers(ctx)
	if err != nil || slices.Contains(servers, other) {
		return err
	}
	err = s.update(ctx, func(c *jetstream.StreamConfig) { c.Replicas = len(servers) })
	if err != nil {
		return err
	}
	return s.update(ctx, func(c *jetstream.StreamConfig) { c.Replicas = replicas })
}

func (s *store) member(ctx context.Context, other string) error {
	servers, err := s.servers(ctx)
	if err == nil && !slices.Contains(servers, other) {
		return fmt.Errorf("the bucket is on %s", strings.Join(servers, ", "))
	}
	return err
}

// servers returns the members of the group of the bucket, according to its leader.
func (s *store) servers(ctx context.Context) ([]string, error) {
	stream, err := s.js.Stream(ctx, streamName)
	if err != nil {
		return nil, err
	}
	group := stream.CachedInfo().Cluster
	if group == nil || group.Leader == "" {
		return nil, fmt.Errorf("%s has no leader", streamName)
	}
	names := []string{group.Leader}
	for _, replica := range group.Replicas {
		names = append(names, replica.Name)
	}
	return names, nil
}
