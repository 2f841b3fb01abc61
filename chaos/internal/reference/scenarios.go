package reference

import (
	"strings"

	"raftlab/chaos/internal/generate/scenarios"
)

func scenarioTables() string {
	all := scenarios.Runnable()

	var page strings.Builder
	for i, s := range all {
		if i == 0 || s.Subject != all[i-1].Subject {
			page.WriteString(head(s.Subject, "what happens", "source"))
		}
		page.WriteString(row(marked(s.Name, s.OnlyVirtual()), s.Does, s.Source))
	}
	return page.String()
}

func marked(name string, onlyVirtual bool) string {
	if onlyVirtual {
		return code(name) + " †"
	}
	return code(name)
}
