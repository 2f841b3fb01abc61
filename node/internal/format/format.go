// Package format defines the format level: one version number for the formats of log entries and snapshots.
//
// A build reads and writes every level up to Latest. Nodes exchange their levels when they connect. A leader uses a level only
// if every member understands it. To change a format:
//
//  1. add a level here, and name the release that introduces it;
//  2. write the level as the first byte of every command that needs it (see kv.Level), and as the version of every
//     snapshot that needs it (see kv.Store.StateLevel);
//  3. always write the lowest level that can express the data.
//
// A new way to compute the state hash, or a new limit such as the longest key, also needs a new level.
package format

import (
	"fmt"
	"net/http"
	"strconv"
)

// Level is one version number for all formats. A build understands its own level and all lower levels.
type Level uint8

const (
	// First is the oldest level that this build can read.
	First Level = 1
	// Since is the level that added the field Since to kv.Command.
	Since Level = 2
	// Transactions is the level that added kv.Txn to the commands, and the results of transactions to the sessions of a snapshot. Its first
	// commit is c4b66b74.
	Transactions Level = 3
	// Expiry is the level that added the TTL of a write, the step kv.Add, and the commands kv.Tick and kv.Forget. Its first commit is
	// b4eeddb1.
	Expiry Level = 4
	// Renewals is the level that added the step kv.Renew, and writes that keep the TTL of their key. Its first commit is 1dbdf4f4.
	Renewals Level = 5
	// Prefixes is the level that added the step kv.DeletePrefix, and its number of keys to the results of transactions. Its first commit
	// is 9dec033e.
	Prefixes Level = 6
	// Strict is the level that added kv.Head.Strict and the command kv.DropTraces, and to snapshots the traces of requests. It is the
	// level of 850a38b5.
	Strict Level = 7
	// Explicit is the level that added kv.Head.Explicit, and to snapshots the roles of expiring keys, the owners of traces, and the TTLs in
	// the results of transactions. It is the level of fc7734f1.
	Explicit Level = 8
	// Guarded is the level that added kv.Head.Guarded, and to snapshots the contenders that it protects, the refusals of writes to them,
	// and their marks in the results of transactions. It is the level of 73d793eda.
	Guarded Level = 9
	// LockNames is the level that added kv.Head.LockNames, and to snapshots the names of locks. It is the level of the first release after
	// 73d793eda.
	LockNames Level = 10

	// Latest is the level of this build.
	Latest = LockNames
	// Previous is the level that the leader assumes for a member whose level it has never learned. It is that of the previous
	// release. It must stay below LockNames, which nodes try by themselves: they would shut out a member that is down during an upgrade.
	Previous = Guarded
)

// Header is the HTTP header in which nodes tell each other their level.
const Header = "Raftlab-Format-Level"

// Text returns the value of Header for this build.
func Text() string { return strconv.Itoa(int(Latest)) }

// Announced returns the level of the node that sent the headers. The oldest releases send no Header; their level is First.
func Announced(h http.Header) Level {
	level, err := strconv.ParseUint(h.Get(Header), 10, 8)
	if err != nil || level == 0 {
		return First
	}
	return Level(level)
}

// NewerError reports data with a format level that this build does not support.
type NewerError struct {
	What  string // the affected data, such as "entry 17"
	Needs Level
	Has   Level
}

func (e *NewerError) Error() string {
	return fmt.Sprintf("%s needs raftd of format level %d or newer, and this build has level %d: install a newer raftd and start it with the same data directory",
		e.What, e.Needs, e.Has)
}
