// This file follows "ZooKeeper Sessions" and "Ephemeral Nodes" in the Programmer's Guide. A lease or a lock is an ephemeral znode with a
// session of its own. The library would keep this session alive and cannot resume it, so the client speaks the protocol itself.

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/go-zookeeper/zk"

	"raftlab/gallery/client"
)

// These are the types of requests, and the code of an error.
const (
	setData      int32 = 5
	create2      int32 = 15
	closeSession int32 = -11
	nodeExists   int32 = -110
)

// session is also the data of its znode, so that each client can resume it.
type session struct {
	Timeout  int32 // in milliseconds
	ID       int64
	Length   int32 // of the password
	Password [16]byte
}

// exchange sends the fields as one packet, and returns the reply. A string gets its length before it.
func exchange(conn net.Conn, fields ...any) (*bytes.Reader, error) {
	packet := make([]byte, 4)
	for _, field := range fields {
		text, isText := field.(string)
		if isText {
			packet = binary.BigEndian.AppendUint32(packet, uint32(len(text)))
			field = []byte(text)
		}
		packet, _ = binary.Append(packet, binary.BigEndian, field) // all fields have a fixed size
	}
	binary.BigEndian.PutUint32(packet, uint32(len(packet)-4))
	_, err := conn.Write(packet)
	if err != nil {
		return nil, err
	}
	var length uint32
	err = binary.Read(conn, binary.BigEndian, &length)
	if err != nil {
		return nil, err
	}
	reply := make([]byte, length)
	_, err = io.ReadFull(conn, reply)
	return bytes.NewReader(reply), err
}

// connect opens the session, or resumes it if it has an id. A server that has not reached the transaction `seen` refuses.
func (s *session) connect(ctx context.Context, endpoint string, seen int64) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() }) // the session goes on until its timeout
	s.Length = int32(len(s.Password))
	reply, err := exchange(conn, int32(0), seen, s, false)
	if err != nil {
		return nil, err
	}
	var response struct {
		Version int32
		Session session
	}
	err = binary.Read(reply, binary.BigEndian, &response)
	if err != nil {
		return nil, err
	}
	*s = response.Session
	if s.Timeout <= 0 {
		return nil, zk.ErrSessionExpired
	}
	return conn, nil
}

// write sends a request that changes something, and returns the id of its transaction.
func write(conn net.Conn, kind int32, fields ...any) (int64, error) {
	reply, err := exchange(conn, append([]any{int32(1), kind}, fields...)...)
	if err != nil {
		return 0, err
	}
	var header struct {
		Request     int32
		Transaction int64
		Code        int32
	}
	err = binary.Read(reply, binary.BigEndian, &header)
	switch {
	case err != nil:
		return 0, err
	case header.Code == nodeExists:
		return 0, zk.ErrNodeExists
	case header.Code != 0:
		return 0, fmt.Errorf("the server answers with the error %d", header.Code)
	case kind != create2:
		return header.Transaction, nil
	}
	var length int32
	err = binary.Read(reply, binary.BigEndian, &length)
	if err != nil {
		return 0, err
	}
	reply.Seek(int64(length), io.SeekCurrent) // from the path to the Stat
	var created int64
	err = binary.Read(reply, binary.BigEndian, &created)
	return created, err
}

// claim executes grant and acquire. The token of a lock is the transaction that has created its znode.
func (c *connection) claim(ctx context.Context, path string, op client.Operation) client.Answer {
	locks := op.Function == "acquire"
	if locks { // saves a session for each refusal
		_, stat, err := c.latest(path)
		if err != nil || stat != nil {
			return result(nil, err)
		}
	}
	s := session{Timeout: int32(number(string(op.Value)))}
	conn, err := s.connect(ctx, c.endpoint, 0)
	if err != nil {
		return client.Failed(err)
	}
	data, _ := json.Marshal(s)
	token, err := write(conn, create2, path, string(data), int32(1), int32(zk.PermAll), "world", "anyone", int32(zk.FlagEphemeral))
	switch {
	case locks && errors.Is(err, zk.ErrNodeExists):
		return client.Value(nil)
	case locks:
		return answer(client.Value(token), err)
	}
	return answer(client.OK(), err)
}

// asOwner resumes the session of a znode. It then closes the session for release, and otherwise confirms by a write that it lives.
func (c *connection) asOwner(ctx context.Context, path string, op client.Operation) client.Answer {
	data, stat, err := c.latest(path)
	if err != nil {
		return client.Failed(err)
	}
	hold := struct{ Token int64 }{number(string(op.Value))}
	if op.Function == "renew" {
		_ = json.Unmarshal([]byte(op.Value), &hold) // the lab sends only valid JSON
	}
	gone := stat == nil || op.Function != "refresh" && stat.Czxid != hold.Token
	if gone && op.Function == "release" {
		return client.OK()
	}
	if gone {
		return client.Value(false)
	}
	var s session
	err = json.Unmarshal(data, &s)
	if err != nil {
		return client.Failed(err)
	}
	conn, err := s.connect(ctx, c.endpoint, stat.Mzxid)
	if err != nil {
		return client.Unknown(err) // the attempt may have prolonged the session
	}
	if op.Function == "release" {
		_, err = write(conn, closeSession)
		return answer(client.OK(), err)
	}
	_, err = write(conn, setData, path, string(data), int32(-1))
	return answer(client.Value(true), err)
}
