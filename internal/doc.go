// Package internal has no code. The packages below it are shared by the checkers, the lab and raftd, and its tests keep the imports
// between these three in one direction.
package internal
