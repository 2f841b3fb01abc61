package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"raftlab/node"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/server"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/raft"
)

const (
	// bootstrapTimeout is how long a node that searches for a cluster waits for the answers of the others.
	bootstrapTimeout = 2 * time.Second
	// quietTime is how long a node waits for other nodes before it logs a warning.
	quietTime = 2 * time.Second
	// sameClusterTimeout is how long a restarted node waits for the cluster ids of the nodes that --join lists. After a power
	// cut, all nodes restart at the same time and none answers, so a long timeout would delay the whole cluster.
	sameClusterTimeout = 300 * time.Millisecond
	// joinRequestTimeout is the timeout of one join request. The node that gets the request waits up to 10 s for the
	// configuration change.
	joinRequestTimeout = 12 * time.Second
)

// findCluster returns true as soon as a node in --join answers that it belongs to a cluster. With --bootstrap, findCluster returns
// false if this node must start a new cluster. package founding makes both decisions. If ctx ends first, findCluster returns ctx.Err().
// `pods` is nil without --statefulset.
func (j *joiner) findCluster(ctx context.Context, s *startupServer, pods *statefulSet) (found bool, err error) {
	if len(j.joins) == 0 && pods == nil && !j.bootstrap {
		return false, fmt.Errorf("--join %s lists only this node, and %s has no data: add another node's address to --join, or start a new cluster with --bootstrap", j.join, j.data)
	}
	waiting, cancel := context.WithTimeout(ctx, j.joinTimeout)
	defer cancel()

	warning := "waiting for a cluster member to respond"
	if j.bootstrap {
		warning += allMustRun
	}

	var unclear error // the latest reason why --join does not tell which nodes start together; the others may have given up since
	for began := time.Now(); ; {
		complete := pods == nil || pods.addPods(ctx)
		answers := j.askAll(ctx, s.ask(j.joins), min(bootstrapTimeout, j.joinTimeout/3))
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		verdict, last := s.decide(answers, complete)
		switch verdict {
		case founding.Join:
			j.joins = j.membersFirst(answers, j.joins)
			return true, nil
		case founding.Found:
			return false, nil
		}
		if names := founding.NamesError(""); errors.As(last, &names) {
			unclear = last
		}
		if pods != nil {
			last = pods.explainWait(last)
		}
		if time.Since(began) > quietTime {
			j.logger.Warn(warning, "join", j.join, "timeout", j.joinTimeout, "last", last)
		}
		if !pause(waiting) {
			return false, cmp.Or(ctx.Err(), j.noClusterFound(time.Since(began), cmp.Or(unclear, last)))
		}
	}
}

// awaitOthers waits for the answers of all nodes in --join if this node runs on a copied data directory and is its only voter. The node would
// lead at once, although the others may have joined its cluster after the copy. With --statefulset, awaitOthers also waits for all other pods.
func (j *joiner) awaitOthers(ctx context.Context, s *startupServer, pods *statefulSet, secure *server.TLS, directory *storage.Directory) error {
	self, known := directory.Identity(), directory.Members()
	if known.Voters() != 1 || !known.IsVoter(self.ID) || len(j.joins) == 0 && pods == nil {
		return nil
	}
	if !directory.Lineage().Copied() && !j.findsLaterVoter(ctx, self.Cluster, known) {
		return nil
	}
	search := j.searchFor(false, self.Cluster.String())
	for _, id := range known.Removed {
		search.Expelled = append(search.Expelled, hexID(id))
	}
	s.open(secure, search)
	_, err := j.findCluster(ctx, s, pods)
	return err
}

// findsLaterVoter reports whether a node in --join is a voter of this cluster that `known` does not mention. A volume that is rolled back
// keeps the creation times of its files, so only such a node shows that the directory is an older copy. A learner shows nothing: it can
// receive the entry that adds it before the leader has made this entry durable.
func (j *joiner) findsLaterVoter(ctx context.Context, cluster raft.ClusterID, known raft.Configuration) bool {
	for _, a := range j.askAll(ctx, j.joins, sameClusterTimeout) {
		id, ok := parseID(a.ID)
		if _, member := known.Find(id); a.err != nil || !ok || a.Cluster != cluster.String() || member || a.Removed || slices.Contains(known.Removed, id) {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, bootstrapTimeout)
		peers, _ := j.askPeers(asking, a.Address) // a node that does not answer shows nothing
		cancel()
		if slices.ContainsFunc(peers, func(p peer) bool { return p.ID == a.ID && !p.Learner }) {
			return true
		}
	}
	return false
}

// membersFirst returns the addresses at which this node asks to join: first those that lead to a member of a cluster. An address that
// leads to this node itself is left out, because this node cannot add itself.
func (j *joiner) membersFirst(answers []answer, others []string) []string {
	var names, members, here []string
	own, _ := server.Address(j.advertise) // options.validate has checked the address
	for _, a := range answers {
		switch {
		case a.err != nil:
		case a.Address == own:
			here = append(here, a.address)
		case a.Cluster != "":
			names, members = append(names, a.address), append(members, a.Address)
		}
	}
	var all []string
	for _, address := range slices.Concat(names, members, others) {
		if !slices.Contains(all, address) && !slices.Contains(here, address) {
			all = append(all, address)
		}
	}
	return all
}

func (j *joiner) noClusterFound(waited time.Duration, last error) error {
	waited = min(j.joinTimeout, waited.Round(100*time.Millisecond))
	advice := "start a node there first, or remove --join to start a new cluster"
	refused, names := (*refusedError)(nil), founding.NamesError("")
	switch wasRefused := errors.As(last, &refused); {
	case errors.As(last, &names), errors.Is(last, founding.ErrCopied):
		return fmt.Errorf("--join %s (tried for %v): %w", j.join, waited, last)
	case wasRefused && j.bootstrap:
		advice = "this node did not start a new cluster, because the node at this address might already belong to one. If the address is a load balancer, make it forward to unready nodes too, or list the nodes in --join"
	case wasRefused:
		return fmt.Errorf("--join %s: none of these nodes admitted this node (tried for %v): %w", j.join, waited, last)
	case j.bootstrap:
		advice = "bootstrapping requires all of these nodes: start the missing node, or remove it from --join on all nodes. If the missing node is this one, spell its address the same way in --join and --advertise"
	case j.listsItself:
		advice = "to start a new cluster, start all these nodes with --bootstrap"
	}
	return fmt.Errorf("--join %s: no cluster member responded (tried for %v): %w; %s", j.join, waited, last, advice)
}

// checkCluster returns an error if the data directory and a node that --join lists belong to different clusters. checkCluster
// ignores nodes that do not answer. If the listed node was a member of this cluster and now belongs to a different one,
// checkCluster only logs a warning, so that the remaining members can start.
func (j *joiner) checkCluster(ctx context.Context, mine wal.Identity, known raft.Configuration) error {
	for _, a := range j.askAll(ctx, j.joins, sameClusterTimeout) {
		_, member := known.FindAddress(a.Address) // a.address may be one name for all nodes
		switch {
		case a.err != nil:
			j.logger.Info("no response from a --join address; starting anyway, since this node is already a member", "join", a.address, "error", a.err)
		case a.Cluster == "" || a.Cluster == mine.Cluster.String():
		case member:
			j.logger.Warn("a member of this cluster now belongs to another cluster: its disk was lost, or an operator ran raftd restore or raftd recover on it. In the latter case, stop this node, empty its data directory and start it with --join", "member", a.address, "cluster", a.Cluster, "ours", mine.Cluster.String())
		default:
			return fmt.Errorf("--join %s belongs to cluster %s, but the data directory %s belongs to cluster %v. To keep the data in %[3]s, list only nodes of cluster %[4]v in --join (this node alone will do). To join cluster %[2]s, delete %[3]s and lose its data", a.address, a.Cluster, j.data, mine.Cluster)
		}
	}
	return nil
}

// joinCluster sends requests to the nodes in --join until this node is a voter. joinCluster returns an error if no leader has
// contacted this node within --join-timeout. A learner may need a long time to receive all data, and may lose its leader during
// this time, so joinCluster then continues.
func (j *joiner) joinCluster(ctx context.Context, n *node.Node) error {
	if s := n.Status(); len(j.joins) == 0 || s.Configuration.IsVoter(s.ID) {
		return nil
	}
	last, began, deadline, joins := errors.New("no node has responded"), time.Now(), time.Now().Add(j.joinTimeout), j.joins
	for turn := 0; ; turn++ {
		if turn > 0 && turn%len(joins) == 0 { // after a restart, --join may lead to this node itself
			if found := j.membersFirst(j.askAll(ctx, j.joins, sameClusterTimeout), j.joins); len(found) > 0 {
				joins = found
			}
		}
		err := j.askToJoin(ctx, joins[turn%len(joins)], deadline)
		if refused := (*refusedError)(nil); errors.As(err, &refused) && refused.final {
			return fmt.Errorf("--join %s: %w", j.join, err)
		}
		expired := !time.Now().Before(deadline)
		if err != nil && !expired {
			if last = err; errors.Is(err, raft.ErrNoLeader) {
				last = fmt.Errorf("%w; %s", err, lostMajorityAdvice)
			}
		}
		s := n.Status()
		switch {
		case s.Configuration.IsVoter(s.ID):
			j.logger.Info("became a voter", "voters", s.Configuration.Voters())
			return nil
		case expired && s.Cluster == 0:
			return fmt.Errorf("--join %s: failed to join the cluster within %v: %w", j.join, j.joinTimeout, last)
		case expired:
			j.logger.Warn("this node is still a learner and cannot vote yet", "last", last)
			deadline = time.Now().Add(j.joinTimeout)
		case err != nil && time.Since(began) > quietTime:
			j.logger.Warn("waiting to join the cluster", "join", j.join, "timeout", j.joinTimeout, "last", last)
		}
		if !pause(ctx) {
			return ctx.Err()
		}
	}
}

func (j *joiner) askToJoin(ctx context.Context, address string, deadline time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, min(joinRequestTimeout, time.Until(deadline)))
	defer cancel()
	path := "/__pyraft/peer/" + j.advertise + "?timeout=10s"
	if j.statefulSet != "" { // a pod that has lost its volume must replace the member that has the same address
		path += "&replace"
	}
	return j.request(ctx, http.MethodPut, address, path, nil)
}

// pause waits for a random time, so that several nodes do not send requests at the same moment. pause returns false if ctx
// has ended.
func pause(ctx context.Context) bool {
	timer := time.NewTimer(100*time.Millisecond + rand.N(200*time.Millisecond))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
