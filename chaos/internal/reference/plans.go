package reference

import "raftlab/chaos/internal/fault/chain"

// wordTables has the words of a plan.
func wordTables() string {
	return wordTable("a leader's item begins with", chain.Lengths) +
		wordTable("after a plus sign", chain.Additions) +
		wordTable("action", chain.Steps) +
		wordTable("node", chain.Targets) +
		wordTable("moment", chain.Moments)
}

func wordTable(title string, words []chain.Meaning) string {
	table := head(title, "meaning")
	for _, m := range words {
		table += row(marked(string(m.Word), m.Needs&chain.Messages != 0), m.Text)
	}
	return table
}

func marked(name string, onlyVirtual bool) string {
	if onlyVirtual {
		return code(name) + " †"
	}
	return code(name)
}
