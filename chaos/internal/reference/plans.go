package reference

import "raftlab/chaos/internal/execute/chain"

const wordsIntroduction = `### The words of a plan

The first two tables have the words of a [leader](#leaders), as in ` + "`commit+back`" + `. The others have the three parts of an [action](#actions),
as in ` + "`kill:b@vote-2`" + `: what happens, to which node, and at which moment. N is the number after the moment. A word with † needs virtual time.
`

// planWords returns the end of schedules.md.
func planWords() string {
	return notice + wordsIntroduction +
		wordTable("a leader's item begins with", chain.Lengths) +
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
