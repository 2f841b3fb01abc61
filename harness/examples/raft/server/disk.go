package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log"
	"os"
	"path/filepath"
)

// Disk has three files: state, snapshot, and log, which has one entry and its checksum in each line.
type Disk struct {
	dir string
	log *os.File
}

type hardState struct {
	Term     int
	VotedFor string
}

// SaveState persists the vote with the term. Otherwise, a node could vote a second time after a restart (Figure 2).
func (d *Disk) SaveState(term int, votedFor string) {
	if mistake("vote-not-saved") { // persists only the term
		votedFor = ""
	}
	d.replace("state", encode(hardState{Term: term, VotedFor: votedFor}))
}

func (d *Disk) SaveSnapshot(s Snapshot) { d.replace("snapshot", encode(s)) }

func (d *Disk) SaveLog(entries []Entry) {
	d.replace("log", encodeLines(entries))
	d.openLog()
}

// Append leaves the fsync to its caller.
func (d *Disk) Append(entries []Entry) {
	_, err := d.log.Write(encodeLines(entries))
	must(err)
}

// load reads the files at the start.
func (n *Node) load() {
	must(os.MkdirAll(n.disk.dir, 0o755))

	var state hardState
	n.disk.readJSON("state", &state)
	n.term, n.votedFor = state.Term, state.VotedFor

	n.disk.readJSON("snapshot", &n.snapshot)
	entries, torn := n.disk.readLog(n.snapshot)
	n.log = entries
	n.restoreSnapshot()
	log.Printf("started in term %d, snapshot %d, last index %d, torn tail: %v", n.term, n.snapshot.Index, n.lastIndex(), torn)

	// A power loss can leave half a line. It must go, because the next start would stop reading there.
	if mistake("torn-tail") && torn { // appends behind it
		n.disk.openLog()
		return
	}
	n.disk.SaveLog(n.log)
}

// readLog returns the entries that follow a snapshot, up to the first torn line.
func (d *Disk) readLog(s Snapshot) (entries []Entry, torn bool) {
	for line := range bytes.Lines(d.read("log")) {
		var e Entry
		sum, text, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		if string(sum) != checksum(text) || json.Unmarshal(text, &e) != nil {
			return entries, true
		}

		// The node may have crashed after it saved the leader's snapshot, and before it dropped its conflicting log.
		if e.Index == s.Index && e.Term != s.Term {
			break
		}
		if e.Index > s.Index {
			entries = append(entries, e)
		}
	}
	return entries, false
}

func (d *Disk) openLog() {
	d.log.Close()
	file, err := os.OpenFile(filepath.Join(d.dir, "log"), os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	d.log = file
}

// replace changes a whole file atomically and durably.
func (d *Disk) replace(name string, content []byte) {
	path := filepath.Join(d.dir, name)
	file, err := os.Create(path + ".new")
	must(err)
	_, err = file.Write(content)
	must(errors.Join(err, file.Sync(), file.Close()))

	must(os.Rename(path+".new", path))
	dir, err := os.Open(d.dir)
	must(err)
	must(errors.Join(dir.Sync(), dir.Close()))
}

// read returns nil for a missing file.
func (d *Disk) read(name string) []byte {
	content, err := os.ReadFile(filepath.Join(d.dir, name))
	if !errors.Is(err, os.ErrNotExist) {
		must(err)
	}
	return content
}

func (d *Disk) readJSON(name string, value any) {
	content := d.read(name)
	if content != nil {
		must(json.Unmarshal(content, value))
	}
}

func encodeLines(entries []Entry) []byte {
	var lines []byte
	for _, e := range entries {
		text := encode(e)
		lines = fmt.Appendf(lines, "%s %s\n", checksum(text), text)
	}
	return lines
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	must(err)
	return text
}

func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) }

// must ends the node at an error. After a failed write or fsync, the node cannot know what is on its disk.
func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
