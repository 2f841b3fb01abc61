// Package internal has no code. The packages below it are shared by the checkers, the lab and raftd. Its tests keep all imports in one
// direction, and the list of the public names.
package internal
