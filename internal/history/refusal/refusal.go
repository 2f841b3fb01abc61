// Package refusal recognises the errors with which client programs report that a node is not the leader.
package refusal

import "regexp"

// The protocol for clients asks for "read-only". Many clients pass on the words of their server instead, such as READONLY of Redis.
var (
	follower   = regexp.MustCompile(`(?i)read.?only|is a replica|(not|wrong).?(the.|a.)?(leader|primary)|redirect|status 30[278]\b`)
	brokenDisk = regexp.MustCompile(`(?i)read-only file system`) // EROFS
	// unsetField matches a field of a reply that says nothing, such as "not_leader":false.
	unsetField = regexp.MustCompile(`"\w+": ?(false|null|""|0\b|"0"|\[\])`)
)

// ByFollower reports whether the error of an operation says that the node leaves such operations to the leader.
func ByFollower(text string) bool {
	return follower.MatchString(unsetField.ReplaceAllString(text, "")) && !brokenDisk.MatchString(text)
}
