package findings

import (
	"slices"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// This file names the damage that a run shows.

// ReplicasDiffer names the finding of all checks that compare replicas. Which of them a run fails depends on whether two replicas report
// the same position.
const ReplicasDiffer = "replicas differ"

const (
	converged  = "converged"
	finalReads = "final reads"
	healed     = verdict.HealedCheck // fails if a node has ended by itself, or does not start again
)

var replicaChecks = []string{string(monitoring.EqualStateHash), verdict.CopiesCheck, converged}

// damage is what a run shows about the data: an acknowledged write is lost, or else the replicas differ. A client can get any wrong answer
// from such data, so the kinds of these answers tell no bugs apart. The zero value means that the run shows no damage.
type damage struct {
	name  string   // of its finding
	signs []string // the names of the symptoms that show it
}

func damageOf(symptoms failure.Failure) damage {
	signs := replicaSigns(symptoms).Names()
	lost := symptoms.OfKind(linearizability.LostWrite)

	switch {
	case len(lost) > 0:
		return damage{name: lost[0].Name(), signs: append(signs, lost.Names()...)}
	case len(signs) > 0:
		return damage{name: ReplicasDiffer, signs: signs}
	}
	return damage{}
}

// replicaSigns returns the symptoms that show different replicas. A node that is down or behind fails "converged" too, so this check alone
// counts only if all nodes are up and a client has got a wrong answer.
func replicaSigns(symptoms failure.Failure) failure.Failure {
	signs := symptoms.Only(replicaChecks)
	if !slices.Equal(signs.Names(), []string{converged}) {
		return signs
	}

	nodeIsDown := len(symptoms.Only([]string{finalReads, healed})) > 0
	if nodeIsDown || !slices.ContainsFunc(symptoms, failure.Symptom.IsWrongAnswer) {
		return nil
	}
	return signs
}

func isPanic(s failure.Symptom) bool { return s.Check.Name == verdict.PanicsCheck }

// isExit reports whether the symptom is the reason of a dead node.
func isExit(s failure.Symptom) bool { return s.Check.Name == healed && s.Kind != "" }

// OnlyComparesReplicas reports whether all symptoms of the part come from checks that compare replicas.
func (p Part) OnlyComparesReplicas() bool { return len(p.Symptoms.Without(replicaChecks)) == 0 }

// OnlyWrongAnswers reports whether damaged data would explain all symptoms of the part.
func (p Part) OnlyWrongAnswers() bool {
	return !slices.ContainsFunc(p.Symptoms, func(s failure.Symptom) bool { return !s.IsWrongAnswer() })
}

// MayBreakLog reports whether the first symptom is a violation of safety that any bug of elections or replication can cause. A stale read
// and the last words of a node name a bug of their own.
func MayBreakLog(symptoms failure.Failure) bool {
	isStaleRead := func(s failure.Symptom) bool { return s.Diagnosed().Class() == anomaly.StaleRead }
	first := symptoms[0]
	endsNode := isPanic(first) || first.Check.Name == healed

	return first.Check.Is(verdict.Safety) && !endsNode && !slices.ContainsFunc(symptoms, isStaleRead)
}
