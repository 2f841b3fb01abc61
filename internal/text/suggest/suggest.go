// Package suggest finds the known words that are most similar to a mistyped one.
package suggest

import (
	"cmp"
	"strings"
)

// Hint returns the end of an error message such as "X is not known; did you mean Y?". If no known word is similar to `word`, Hint
// returns `list`, which tells the user where to find the known words. If `list` is also empty, Hint names all known words.
func Hint(word string, known []string, list string) string {
	if near := Words(word, known); len(near) > 0 {
		return "did you mean " + strings.Join(near, " or ") + "?"
	}
	return cmp.Or(list, "use "+strings.Join(known, ", "))
}

// Words returns at most three known words with the smallest edit distance to `word`. The distance must not exceed a third
// of the length of `word`. If no known word is close enough, Words returns the known words that contain `word`.
func Words(word string, known []string) (near []string) {
	if word == "" {
		return nil
	}
	least := max(1, len(word)/3)
	for _, k := range known {
		switch d := distance(strings.ToLower(word), strings.ToLower(k)); {
		case d < least:
			least, near = d, []string{k}
		case d == least:
			near = append(near, k)
		}
	}
	if len(near) == 0 && len(word) >= 3 {
		for _, k := range known {
			if strings.Contains(k, strings.ToLower(word)) {
				near = append(near, k)
			}
		}
	}
	return near[:min(len(near), 3)]
}

// distance counts inserted, deleted and replaced letters and swapped neighbours (optimal string alignment).
func distance(a, b string) int {
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			differ := 1
			if a[i-1] == b[j-1] {
				differ = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+differ)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
