package main

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// system is one of the compared systems: a cluster, and the protocol of its clients.
type system struct {
	name     string
	protocol string
	binary   string // of raftd
	cluster  *cluster
}

// cluster is a running cluster of one store. All clusters run at the same time, but the benchmark sends requests to only one at a
// time.
type cluster struct {
	addresses []string // client addresses of the nodes
	members   []*process
	debug     []string // the nodes serve CPU profiles at these addresses; may be empty
	number    uint64   // number of the next write; the benchmark numbers all writes, and each value contains its number
	// leader asks the cluster for its leader and returns the leader's position in members.
	leader func(context.Context) (int, error)
}

const readyMax = 30 * time.Second

// kill kills the nodes that have started. The cluster may be nil, after a failed start.
func (k *cluster) kill() {
	if k == nil {
		return
	}
	for _, p := range k.members {
		p.kill()
	}
}

// pids returns the process ids of the nodes that run.
func (k *cluster) pids() (pids []int) {
	for _, p := range k.members {
		if p.ended() == nil {
			pids = append(pids, p.cmd.Process.Pid)
		}
	}
	return pids
}

// startCluster starts the servers of a system. The caller must kill the cluster, also after an error.
func (o *options) startCluster(ctx context.Context, dir string, s system) (*cluster, error) {
	switch s.protocol {
	case speakRaftd, speakRaftdHTTP:
		return startRaftd(ctx, dir, s.name, s.binary, o.profile != "")
	case speakBare:
		return startBare(ctx, dir, o.valueBytes)
	}
	return startEtcd(ctx, dir)
}

// startRaftd starts a cluster of three raftd nodes: the first node creates the cluster, and the others join it.
func startRaftd(ctx context.Context, dir, name, binary string, profile bool, flags ...string) (*cluster, error) {
	addresses, err := freeAddresses(6)
	if err != nil {
		return nil, err
	}
	c := &cluster{addresses: addresses[:3], number: 1}
	c.leader = func(ctx context.Context) (int, error) {
		var status struct{ Leader string }
		if err := ask(ctx, http.MethodGet, "http://"+c.addresses[0]+"/__pyraft/status", &status); err != nil {
			return 0, err
		}
		return position(c.addresses, status.Leader)
	}
	for i, address := range c.addresses {
		host, port, _ := strings.Cut(address, ":")
		member := fmt.Sprintf("%s-%d", name, i+1)
		args := []string{"--host", host, "--port", port, "--data", filepath.Join(dir, member), "--log-level", "warn"}
		args = append(args, flags...)
		if i > 0 {
			args = append(args, "--join", c.addresses[0])
		}
		if profile {
			c.debug = addresses[3:]
			args = append(args, "--pprof", c.debug[i])
		}
		p, err := start(ctx, dir, member, binary, args...)
		if err != nil {
			return c, err
		}
		c.members = append(c.members, p)
		// A node is ready when it is a voter and knows the leader.
		if err := until(ctx, readyMax, p, func(ctx context.Context) error {
			return ask(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
		}); err != nil {
			return c, err
		}
	}
	return c, nil
}

func startEtcd(ctx context.Context, dir string) (*cluster, error) {
	addresses, err := freeAddresses(6)
	if err != nil {
		return nil, err
	}
	c := &cluster{addresses: addresses[:3], number: 1}
	ids := make([]string, 3)
	status := func(ctx context.Context, address string) (id, leader string, err error) {
		var reply struct {
			Header struct {
				MemberID string `json:"member_id"`
			}
			Leader string
		}
		err = ask(ctx, http.MethodPost, "http://"+address+"/v3/maintenance/status", &reply)
		return reply.Header.MemberID, reply.Leader, err
	}
	c.leader = func(ctx context.Context) (int, error) {
		_, leader, err := status(ctx, c.addresses[0])
		if err != nil {
			return 0, err
		}
		return position(ids, leader)
	}
	var all []string
	for i, peer := range addresses[3:] {
		all = append(all, fmt.Sprintf("etcd-%d=http://%s", i+1, peer))
	}
	for i, address := range c.addresses {
		name := fmt.Sprintf("etcd-%d", i+1)
		p, err := start(ctx, dir, name, "", "etcd", "-name", name, "-data", filepath.Join(dir, name),
			"-client", address, "-peer", addresses[3+i], "-cluster", strings.Join(all, ","))
		if err != nil {
			return c, err
		}
		c.members = append(c.members, p)
	}
	for i, address := range c.addresses {
		if err := until(ctx, readyMax, c.members[i], func(ctx context.Context) error {
			id, leader, err := status(ctx, address)
			if err == nil && (leader == "" || leader == "0") {
				err = errors.New("bench: no leader yet")
			}
			ids[i] = id
			return err
		}); err != nil {
			return c, err
		}
	}
	return c, nil
}

func startBare(ctx context.Context, dir string, valueBytes int) (*cluster, error) {
	addresses, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	c := &cluster{addresses: addresses, number: 1, leader: func(context.Context) (int, error) { return 0, nil }}
	p, err := start(ctx, dir, "bare", "", "bare", "-listen", addresses[0], "-value", fmt.Sprint(valueBytes))
	if err != nil {
		return c, err
	}
	c.members = append(c.members, p)
	return c, until(ctx, readyMax, p, func(ctx context.Context) error {
		return ask(ctx, http.MethodGet, "http://"+addresses[0]+"/ready", nil)
	})
}

func position(names []string, name string) (int, error) {
	if i := slices.Index(names, name); i >= 0 && name != "" {
		return i, nil
	}
	return 0, fmt.Errorf("bench: the cluster reports the leader %q, which is not one of its nodes: %s", name, strings.Join(names, " "))
}

// ask sends a request to a node, for example for its status. If `into` is not nil, ask decodes the JSON of the reply into it.
func ask(ctx context.Context, method, url string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	defer http.DefaultClient.CloseIdleConnections()
	if method == http.MethodGet {
		return send(ctx, method, url, nil, into)
	}
	return send(ctx, method, url, []byte("{}"), into)
}

// send is ask with any body, without a timeout, and with a connection that stays open.
func send(ctx context.Context, method, url string, request []byte, into any) error {
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(request))
	if err != nil {
		return err
	}
	reply, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(io.LimitReader(reply.Body, replyBytesMax))
	if err != nil {
		return err
	}
	if reply.StatusCode != http.StatusOK {
		return notDone(reply.StatusCode, body)
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(body, into)
}

// saveProfile records a CPU profile for the duration d, and writes it to a file.
func saveProfile(ctx context.Context, address, file string, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d+10*time.Second)
	defer cancel()
	seconds := max(1, int(d.Seconds()))
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", address, seconds), nil)
	if err != nil {
		return err
	}
	reply, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = notDone(reply.StatusCode, body)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(file, body, 0o644)
}

// buildOf returns the commit that the binary was built from.
func buildOf(binary string) string {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return "(not a Go binary)"
	}
	revision, modified := "(no commit recorded)", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(len(s.Value), 12)]
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = " with uncommitted changes"
		}
	}
	return revision + modified + ", " + info.GoVersion
}
