package swarm

import (
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// refuses returns why a run with these nodes cannot have the fault, or an empty string.
func (s *Space) refuses(f fault.Fault, nodes []string) string {
	if word := s.NotPromised.Excludes(f, len(nodes)); word != "" {
		return scope.NotPromised + word
	}

	if err := s.Possible(f); err != nil {
		unsupported := harness.ErrUnsupported.Error()
		why := strings.TrimPrefix(humanize.Error(err), unsupported+": ")
		return strings.TrimSuffix(why, ": "+unsupported)
	}

	if f.Target.NeedsPrevious() {
		f.Target = fault.One
	}
	alone := schedule.Schedule{Events: []schedule.Event{{Fault: f}}}
	if alone.Fits(nodes, s.Services...) != nil {
		return "the cluster has only " + humanize.Count(len(nodes), "node")
	}
	return ""
}

// clusterGaps returns what the runs of the usual cluster leave out.
func (s *Space) clusterGaps(wanted map[fault.Kind][]fault.Fault) (gaps []scope.Gap) {
	leftOut := map[string][]string{} // by reason
	for _, kind := range fault.Kinds() {
		s.noteRefused(leftOut, wanted[kind])
	}

	// If nothing in Only is possible, the error need not list all other types.
	if len(s.clusters) > 0 || len(s.Only) == 0 {
		for _, kind := range fault.Kinds() {
			why := s.unwanted(kind)
			if len(wanted[kind]) == 0 && why != "" {
				leftOut[why] = append(leftOut[why], string(kind))
			}
		}
	}

	for _, why := range slices.Sorted(maps.Keys(leftOut)) {
		gaps = append(gaps, scope.Gap{What: humanize.List(leftOut[why]), Why: why})
	}
	if len(s.Only) > 0 && len(wanted[fault.Crash])+len(wanted[fault.Rolling]) == 0 {
		gaps = append(gaps, scope.Gap{What: "a last start of all nodes from their disks", Why: "--faults has neither kill nor rolling"})
	}
	if !s.Leader {
		const why = "the system does not report its leader; " +
			"add the `status` operation to the client program or, in Go, an Inspect method to the system"
		gaps = append(gaps, scope.Gap{What: "faults aimed at the leader, or just after an election", Why: why})
	}
	return gaps
}

// noteRefused adds the refused templates of one type to `leftOut`. If others of the type are possible, it names what these lack.
func (s *Space) noteRefused(leftOut map[string][]string, templates []fault.Fault) {
	if len(s.Clusters) == 0 {
		return
	}
	nodes := s.Clusters[0]
	possible := where(templates, func(f fault.Fault) bool { return s.refuses(f, nodes) == "" })

	for _, f := range templates {
		why := s.refuses(f, nodes)
		if why == "" {
			continue
		}
		note := func(what string) { leftOut[why] = sets.With(leftOut[why], string(f.Kind)+what) }

		params := paramsBeyond(f, possible)
		unpromised := s.NotPromised.Excludes(f, len(nodes)) != ""
		switch {
		case len(possible) == 0 && f.Kind == fault.ClockRate && s.unfit(sampleOf("fast:X"), nodes) == "":
			note(" as a fault of its own")
			return
		case len(possible) == 0:
			note("")
			return
		case params != "":
			note(params)
		case unpromised: // otherwise the target only does not fit the number of nodes
			note(" " + string(f.Target))
		}
	}
}

// paramsBeyond returns the parameters of f that none of the others has, such as " before=… nth=…".
func paramsBeyond(f fault.Fault, others []fault.Fault) (text string) {
	for _, param := range slices.Sorted(maps.Keys(f.Params)) {
		if !slices.ContainsFunc(others, func(other fault.Fault) bool { return other.Params[param] != "" }) {
			text += " " + param + "=…"
		}
	}
	return text
}

// unwanted returns why the search has no fault of a type, although it has not asked the backend.
func (s *Space) unwanted(kind fault.Kind) string {
	rule := types[kind]
	switch {
	case kind == fault.Idle, kind == fault.Chain, kind.FollowsGuide(): // the scenarios have chains and procedures
		return ""
	case len(s.Only) > 0:
		return scope.Unnamed
	case rule.optional != "":
		return rule.optional
	case len(rule.templates) == 0 && len(kind.Type().Draws) == 0:
		return "needs parameters that only you know; spell out the fault in --faults"
	}
	return ""
}
