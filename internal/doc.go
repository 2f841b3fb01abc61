// Package internal has no code. The packages below it are shared by the checkers, the lab and raftd, and import none of
// them. Its tests keep all imports in one direction.
package internal
