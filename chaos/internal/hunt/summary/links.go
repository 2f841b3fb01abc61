package summary

import (
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"

	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
)

// ownRun matches the part of the path of a run that lies within its hunt. The beginning may be outdated, because a hunt can be moved.
var ownRun = regexp.MustCompile(`(?:^|/)((?:runs/\d{4,}|` + RegressionsDir + `)/[^/]+)$`)

// runName tells the runs of a hunt apart. Two runs of one schedule in the same second differ only in their numbers.
func runName(dir string) string { return filepath.Base(filepath.Dir(dir)) + "/" + filepath.Base(dir) }

// NotePage records which page of its present run is about the finding.
func (f *Finding) NotePage(page string) {
	f.Pages = maps.Collect(maps.All(f.Pages)) // copies of a finding share the map
	delete(f.Pages, runName(f.Dir))
	if page != "" && page != report.FileName {
		f.Pages[runName(f.Dir)] = page
	}
}

// pageIn returns the name of the page about the finding in one of its runs.
func (f *Finding) pageIn(dir string) string {
	for _, variant := range append([]*Finding{f}, f.Variants...) {
		if page := variant.Pages[runName(dir)]; page != "" {
			return filepath.Base(page)
		}
	}
	return report.FileName
}

// reportLink returns the URL of a page of a run, relative to the page of the hunt. It is empty if the hunt has no such run.
func reportLink(dir, page string) string {
	match := ownRun.FindStringSubmatch(filepath.Clean(dir))
	if match == nil {
		return ""
	}
	return (&url.URL{Path: match[1] + "/" + page}).EscapedPath()
}

// runLink names the directory of a run, and links to its report.
func (s *Summary) runLink(dir string) document.Link { return s.pageLink(dir, report.FileName) }

// pageLink names the directory of a run, and links to one of its pages. The runs of a merged hunt lie in its shards.
func (s *Summary) pageLink(dir, page string) document.Link {
	link := document.Link{Path: dir, URL: reportLink(dir, page)}
	if s.mergedIn == "" || link.URL == "" {
		return link
	}

	from, _ := filepath.Abs(s.mergedIn) // Rel then fails too
	to, _ := filepath.Abs(filepath.Join(dir, page))
	relative, err := filepath.Rel(from, to)
	if err != nil {
		return document.Link{Path: dir}
	}
	return document.Link{Path: dir, URL: (&url.URL{Path: relative}).String()}
}

// reportLine is empty for a run on another machine, which has no directory.
func reportLine(run document.Link, comment string) document.Command {
	return pageLine(run, report.FileName, comment)
}

func pageLine(run document.Link, page, comment string) document.Command {
	if run.Path == "" {
		return document.Command{}
	}
	return document.Command{Label: "report", Text: filepath.Join(run.Path, page), URL: run.URL, Comment: comment}
}

// findingLink links to the page about a finding in one of its runs.
func (s *Summary) findingLink(f *Finding, dir string) document.Link {
	return s.pageLink(dir, f.pageIn(dir))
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
