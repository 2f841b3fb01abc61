// Package undone has the words in which both simulated disks tell what a power cut has removed.
package undone

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Bytes tells the lost bytes of each file. A file without a name was already removed.
func Bytes(files map[string]int) (texts []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if files[name] > 0 {
			texts = append(texts, fmt.Sprintf("%d unsynced bytes of %s", files[name], cmp.Or(name, "a removed file")))
		}
	}
	return texts
}

// Name tells the creation of a file if `from` is empty, its removal if `to` is empty, and else its renaming.
func Name(from, to string) string {
	switch {
	case from == "":
		return "the creation of " + to
	case to == "":
		return "the removal of " + from
	}
	return fmt.Sprintf("the rename of %s to %s", from, to)
}
