// The argument selects the way in which this program fails.
package main

import (
	"database/sql"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"text/template"

	"example.com/tree"
)

type Log struct {
	entries []int
	db      *sql.DB
	page    *template.Template
	index   *tree.Tree
}

func (l *Log) entry(i int) int   { return l.entries[i] }
func (l *Log) query()            { l.db.Query("") }
func (l *Log) render()           { l.page.Execute(os.Stdout, nil) }
func (l *Log) descend(i int) int { return l.descend(i+1) + 1 }
func (l *Log) pad()              { _ = strings.Repeat(" ", len(l.entries)-1) }
func (l *Log) lookUp()           { l.index.Get() }
func (l *Log) release()          { new(sync.Mutex).Unlock() }
func (l *Log) truncate()         { assert(len(l.entries) > 0) }
func (l *Log) verify()           { log.Panic("the log has a gap\nbetween 3 and 5") }

func (l *Log) order() {
	slices.SortFunc([]int{2, 1}, func(a, b int) int { return l.entries[a] - l.entries[b] })
}

func (l *Log) guarded() {
	defer func() { panic(recover()) }()
	l.entry(1)
}

func (l *Log) serve() {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { l.entry(1) }))
	http.Get(server.URL)
}

func assert(holds bool) {
	if !holds {
		panic("assertion failed")
	}
}

func main() {
	l := &Log{}
	map[string]func(){
		"index": func() { l.entry(1) }, "sql": l.query, "template": l.render, "overflow": func() { l.descend(0) }, "repeat": l.pad,
		"dependency": l.lookUp, "unlock": l.release, "assert": l.truncate, "lines": l.verify, "closure": l.order, "again": l.guarded,
		"handler": l.serve,
	}[os.Args[1]]()
}
