package serve

import (
	"fmt"
	"net/http"
	"os"
	"slices"

	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
)

type listedHunt struct {
	Name string // of its directory
	summary.Summary
}

// hunts reads the summary of every hunt, and returns the newest first.
func (s *Server) hunts() (all []listedHunt) {
	entries, _ := os.ReadDir(s.config.Runs) // list reports the error
	for _, e := range slices.Backward(entries) {
		if !e.IsDir() { // such as the link latest-hunt
			continue
		}
		root, err := s.open(e.Name())
		if err != nil {
			continue
		}

		if isHunt(root) {
			hunted, err := readHunt(root)
			if err != nil {
				hunted = summary.Summary{Verdict: verdict.Unknown, Reason: err.Error()}
			}
			all = append(all, listedHunt{Name: e.Name(), Summary: hunted})
		}
		root.Close()
	}
	return all
}

func isHunt(root *os.Root) bool {
	info, err := root.Stat(summary.DataFile)
	return err == nil && info.Mode().IsRegular() // reading a named pipe could block
}

func readHunt(root *os.Root) (summary.Summary, error) {
	data, err := root.ReadFile(summary.DataFile)
	if err != nil {
		return summary.Summary{}, fmt.Errorf("%s cannot be read: %w", summary.DataFile, err)
	}
	return summary.Parse(data)
}

// oldHunt renders the page of a hunt from its summary. Early releases stored no page.
func oldHunt(w http.ResponseWriter, root *os.Root) {
	var page []byte
	hunted, err := readHunt(root)
	if err == nil {
		page, err = hunted.HTML()
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}

	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Write(page)
}
