// Package serve shows the runs and hunts in a directory in a browser. If the Config has a Starter, the browser can also start runs. If the
// Config has a LiveCluster, the browser also shows a live cluster.
//
// Every browser that can reach the server can read all runs. The server starts runs and injects faults only if it listens on
// loopback, and only for requests from its own pages.
package serve

import (
	"bytes"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
)

type Config struct {
	Runs     string       // directory that contains the run directories
	Loopback bool         // the server can only be reached from this machine
	Live     *LiveCluster // the live cluster; nil if there is none
	Starter  *Starter     // lets the browser start runs; ignored unless Loopback is set
}

// Server is the HTTP handler of the pages. A Server is safe for concurrent use.
type Server struct {
	config Config
	routes *http.ServeMux
	origin *http.CrossOriginProtection
}

func New(c Config) *Server {
	if !c.Loopback {
		c.Starter = nil
	}
	s := &Server{config: c, routes: http.NewServeMux(), origin: http.NewCrossOriginProtection()}
	s.routes.HandleFunc("GET /{$}", s.index)
	s.routes.HandleFunc("GET /compare", s.compare)
	s.routes.HandleFunc("GET /runs/{run}/{file...}", s.file)
	if c.Starter != nil {
		s.routes.HandleFunc("GET /run", s.progress)
		s.routes.HandleFunc("POST /run", s.start)
		s.routes.HandleFunc("POST /stop", s.stop)
	}
	if c.Live != nil {
		c.Live.register(s.routes, c.Loopback)
	}
	return s
}

// ServeHTTP refuses requests from pages of other sites. On loopback, ServeHTTP accepts only the host name localhost. Otherwise
// another site could let its own name resolve to this machine (DNS rebinding).
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.config.Loopback && !local(r.Host) {
		http.Error(w, "this server accepts only requests to localhost", http.StatusForbidden)
		return
	}
	if err := s.origin.Check(r); err != nil {
		http.Error(w, "this server does not accept requests from pages of other sites", http.StatusForbidden)
		return
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	s.routes.ServeHTTP(w, r)
}

func local(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.Trim(host, "[]")
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// open opens a run directory. os.Root refuses symbolic links that lead out of the directory of the runs.
func (s *Server) open(name string) (*os.Root, error) {
	if name != filepath.Base(name) || strings.HasPrefix(name, ".") {
		return nil, fs.ErrNotExist
	}
	runs, err := os.OpenRoot(s.config.Runs)
	if err != nil {
		return nil, err
	}
	defer runs.Close()
	return runs.OpenRoot(name)
}

// file serves a file from the directory of a run or a hunt. For a run without report.html, file creates the report.
func (s *Server) file(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("run")
	file := r.PathValue("file")
	root, err := s.open(name)
	if err != nil {
		http.Error(w, "there is no run "+name, http.StatusNotFound)
		return
	}
	defer root.Close()

	// A run directory can come from another machine. The policy `sandbox` prevents scripts in its files from calling this server.
	w.Header().Set("Content-Security-Policy", "sandbox allow-scripts allow-downloads allow-popups")
	if file == "" && isHunt(root) {
		file = summary.IndexFile
	} else if file == "" {
		file = report.FileName
	}

	_, err = root.Stat(file)
	isMissing := errors.Is(err, fs.ErrNotExist)
	if isMissing && file == summary.IndexFile && isHunt(root) {
		oldHunt(w, root)
		return
	}
	if isMissing && filepath.Base(file) == report.FileName {
		if _, err := root.Stat(filepath.Dir(file)); err == nil { // the runs of a hunt are below its directory
			dir := filepath.Join(s.config.Runs, name, filepath.Dir(file))
			if _, err := record.ReadSummary(dir); errors.Is(err, fs.ErrNotExist) {
				unfinished(w, dir)
				return
			}
			if err := report.Write(dir); err != nil {
				http.Error(w, err.Error(), http.StatusNotFound)
				return
			}
		}
	}

	info, err := root.Stat(file)
	if err != nil || !info.Mode().IsRegular() { // reading a named pipe could block
		http.NotFound(w, r)
		return
	}
	if filepath.Ext(file) != ".html" { // show the file in the browser, instead of downloading it
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	http.ServeFileFS(w, r, root.FS(), file)
}

// unfinished shows the report of a run without run.json. It does not store the report, because the run may still be in progress.
func unfinished(w http.ResponseWriter, dir string) {
	var page bytes.Buffer
	run, err := report.Read(dir)
	if err == nil {
		err = run.HTML(&page)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Write(page.Bytes())
}
