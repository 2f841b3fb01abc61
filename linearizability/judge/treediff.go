package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/internal/history/calls"
)

// differencesMax limits the keys that the sentence about a wrong listing names.
const differencesMax = 3

// differenceOf says how a reply differs from the one that the model expects. Of a listing, it names only the keys that are wrong.
func differenceOf(told, expected calls.TreeReply) string {
	whole := fmt.Sprintf("returned %s in place of %s", told, expected)
	if told.Refused != expected.Refused || len(told.Results) != len(expected.Results) {
		return whole
	}

	for i, result := range told.Results {
		wrong := wrongKeys(result.Keys, expected.Results[i].Keys)
		if len(wrong) > differencesMax {
			wrong = append(wrong[:differencesMax], fmt.Sprintf("differs in %s more", count(len(wrong)-differencesMax, "key")))
		}
		if result.Keys != nil && len(wrong) > 0 {
			return strings.Join(wrong, ", and ")
		}
	}
	return whole
}

func wrongKeys(told, expected map[string]calls.Item) (wrong []string) {
	all := maps.Collect(maps.All(told))
	maps.Copy(all, expected)

	for _, name := range slices.Sorted(maps.Keys(all)) {
		got, isTold := told[name]
		want, isExpected := expected[name]
		switch {
		case !isTold:
			wrong = append(wrong, fmt.Sprintf("lacks %s%s", name, want))
		case !isExpected:
			wrong = append(wrong, fmt.Sprintf("has %s%s, a key that should not exist", name, got))
		case !fitsItem(got, want):
			wrong = append(wrong, fmt.Sprintf("has %s%s in place of %s%s", name, got, name, want))
		}
	}
	return wrong
}
