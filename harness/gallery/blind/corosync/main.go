// Command client passes operations of raftlab to member.py, which uses the closed process groups of cpg_overview(3).
package main

import (
	"context"
	"encoding/json"
	"net"

	"raftlab/gallery/client"
)

type member struct {
	lasts    context.Context // as long as the client
	endpoint string
	conn     net.Conn
	answers  *json.Decoder
	hangUp   context.CancelFunc
}

func (m *member) connect(ctx context.Context) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", m.endpoint)
	if err != nil {
		return err
	}
	open, hangUp := context.WithCancel(m.lasts)
	context.AfterFunc(open, func() { conn.Close() })
	m.conn = conn
	m.answers = json.NewDecoder(conn)
	m.hangUp = hangUp
	return nil
}

func (m *member) do(ctx context.Context, op client.Operation) client.Answer {
	if m.conn == nil {
		err := m.connect(ctx)
		if err != nil {
			return client.Failed(err)
		}
	}
	deadline, _ := ctx.Deadline()
	m.conn.SetDeadline(deadline)
	var answer client.Answer
	err := json.NewEncoder(m.conn).Encode([]string{op.Function, op.Key, string(op.Value)})
	if err == nil {
		err = m.answers.Decode(&answer)
	}
	if err != nil {
		m.hangUp()
		m.conn = nil
		return client.Unknown(err)
	}
	return answer
}

func main() {
	client.ServeAll(func(ctx context.Context) func(string) client.Handler {
		return func(endpoint string) client.Handler { return (&member{lasts: ctx, endpoint: endpoint}).do }
	})
}
