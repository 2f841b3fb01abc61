package summary

import (
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"

	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
)

// ownRun matches the part of the path of a run that lies within its hunt. The beginning may be outdated, because a hunt can be moved.
var ownRun = regexp.MustCompile(`(?:^|/)(runs/\d{4,}/[^/]+)$`)

// reportLink returns the URL of the report of a run, relative to the page. It is empty if the hunt has no such run.
func reportLink(dir string) string {
	match := ownRun.FindStringSubmatch(filepath.Clean(dir))
	if match == nil {
		return ""
	}
	return (&url.URL{Path: match[1] + "/" + report.FileName}).EscapedPath()
}

// runLink names the directory of a run, and links to its report. The runs of a merged hunt lie in its shards.
func (s *Summary) runLink(dir string) document.Link {
	link := document.Link{Path: dir, URL: reportLink(dir)}
	if s.mergedIn == "" || link.URL == "" {
		return link
	}

	from, _ := filepath.Abs(s.mergedIn) // Rel then fails too
	to, _ := filepath.Abs(filepath.Join(dir, report.FileName))
	relative, err := filepath.Rel(from, to)
	if err != nil {
		return document.Link{Path: dir}
	}
	return document.Link{Path: dir, URL: (&url.URL{Path: relative}).String()}
}

// reportLine is empty for a run on another machine, which has no directory.
func reportLine(run document.Link, comment string) document.Command {
	if run.Path == "" {
		return document.Command{}
	}
	return document.Command{Label: "report", Text: filepath.Join(run.Path, report.FileName), URL: run.URL, Comment: comment}
}

func findingAnchor(i int) string { return fmt.Sprintf("finding-%d", i+1) }

// anchorOf returns that of the finding which an entry has caused, or an empty string.
func (s *Summary) anchorOf(c huntlist.Cell) string {
	found := findingOf(c, s.Findings)
	if found == nil {
		return ""
	}
	return findingAnchor(slices.Index(s.Findings, found))
}
