package summary

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/chaos/internal/story/sequence"
	"raftlab/internal/host/ownname"
)

// IndexFile is the summary for a browser. It has no script, and loads nothing.
const IndexFile = "index.html"

var (
	//go:embed index.html
	indexHTML string

	indexTemplate = template.Must(template.New("index").Funcs(template.FuncMap{
		"mark": document.Mark, "lower": document.Lower, "system": humanize.System, "count": humanize.Count, "join": strings.Join,
		"raftlab": ownname.Command,
	}).Parse(indexHTML))

	indexPolicy = "default-src 'none'; style-src 'sha256-" + document.Digest(string(document.Style())) +
		"'; img-src data:; base-uri 'none'; form-action 'none'"
)

// index is what the template shows.
type index struct {
	*Summary
	CSS    template.CSS
	Policy string

	Lasted     time.Duration
	Shown      []shownFinding
	Suspicions []shownSuspicion
	Services   *serviceMap
	Grids      []grid
	Known      []string

	ScenarioRows []scenarioRow
	Unfit        []string

	Outcomes []shownOutcome
	Counts   []report.Fact
	NotTried []string
}

type shownFinding struct {
	Anchor, Title, Reason, Evidence string
	Hint                            string
	Confirmed                       bool
	Diagrams                        template.HTML
	Diagnosis                       diagnosis.Diagnosis
	Facts, Log, Commands            []string
	Run                             string // its directory
	Others                          []OtherRun
}

type shownSuspicion struct {
	Text     string
	Run      string // its directory
	Diagrams template.HTML
}

type shownOutcome struct {
	Word, Means string
	Runs        int
}

// HTML returns the content of IndexFile. It needs only what hunt.json has.
func (s *Summary) HTML() ([]byte, error) {
	page := index{Summary: s, CSS: document.Style(), Policy: indexPolicy, Lasted: s.Took.Round(time.Second), NotTried: s.notTried()}
	page.Known = s.KnownLines()
	page.ScenarioRows = s.scenarioRows()
	page.Unfit = s.Scenarios.unfitLines()
	page.addRuns()
	err := errors.Join(page.addFindings(), page.addApplication())

	var b bytes.Buffer
	if err := errors.Join(err, indexTemplate.Execute(&b, page)); err != nil {
		return nil, fmt.Errorf("hunt: %s: %w", IndexFile, err)
	}
	return b.Bytes(), nil
}

// addFindings is the only part of the page that looks into a Finding.
func (page *index) addFindings() error {
	for i, f := range page.Findings {
		diagrams, err := page.diagrams(f.ownStep())
		if err != nil {
			return err
		}

		shown := shownFinding{
			Anchor: findingAnchor(i), Title: humanize.Printable(f.Heading()), Reason: humanize.Shorten(f.Reason, 12*LineMax),
			Evidence: f.Evidence(), Hint: f.hint(), Confirmed: f.Confirmed(), Diagrams: diagrams, Diagnosis: f.Diagnosis,
			Facts: slices.Concat(f.Facts, f.Commands), Log: f.Log, Commands: f.commands(), Run: f.Dir, Others: slices.Clone(f.Below),
		}
		if f.FirstDir != f.Dir {
			shown.Others = append(shown.Others, OtherRun{Reason: "the run that showed it first", Dir: f.FirstDir})
		}
		if f.Ordinary != nil && f.Ordinary.Dir != "" {
			shown.Others = append(shown.Others, OtherRun{Reason: "the try in real time", Dir: f.Ordinary.Dir})
		}
		page.Shown = append(page.Shown, shown)
	}
	return nil
}

func findingAnchor(i int) string { return fmt.Sprintf("finding-%d", i+1) }

func (page *index) diagrams(story *StepStory) (template.HTML, error) {
	if story == nil {
		return "", nil
	}

	pair := sequence.Pair{Strike: story.Strike, Lines: story.Lines, Usual: story.Usual}
	if page.Table != nil {
		pair.Services = page.Table.Services
	}
	return pair.HTML()
}

func (page *index) addApplication() error {
	t := page.Table
	if t == nil {
		return nil
	}

	page.Services = newServiceMap(t.Services, t.Links)
	page.Grids = t.grids(page.Findings)
	page.NotTried = append(t.Coverage(), page.NotTried...)

	for _, suspicion := range t.Suspicions {
		diagrams, err := page.diagrams(suspicion.Step)
		if err != nil {
			return err
		}
		page.Suspicions = append(page.Suspicions, shownSuspicion{Text: suspicion.String(), Run: suspicion.Dir, Diagrams: diagrams})
	}
	return nil
}

func (page *index) addRuns() {
	for _, o := range outcomes {
		if page.Runs[o.word] > 0 {
			page.Outcomes = append(page.Outcomes, shownOutcome{Word: OutcomeWord(o.word), Means: o.means, Runs: page.Runs[o.word]})
		}
	}

	add := func(label, text string) {
		if text != "" {
			page.Counts = append(page.Counts, report.Fact{Label: label, Text: text})
		}
	}
	add("verified faults", page.faultCounts())
	if len(page.Workloads) > 0 {
		add("workloads", counted(page.Workloads))
	}
	if page.HasRounds() {
		add("random faults, one after another", page.Rounds.String())
	}
	if page.HasDisk() {
		add("faults at disk calls", page.Disk.String())
	}
	if page.Storms.Executed > 0 {
		add("random faults, overlapping", page.Storms.String())
	}
	add("speed", page.Pace.String())
	if page.Examining > 0 {
		add("further runs", page.examiningText())
	}
	if page.Code != nil {
		add("code", "reached "+page.Code.counts()+"; "+PageFile+" lists the rest")
	}
}

// ownRun matches the part of the path of a run that lies within its hunt. The beginning may be outdated, because a hunt can be moved.
var ownRun = regexp.MustCompile(`(?:^|/)(runs/\d{4,}/[^/]+)$`)

// Link is reportLink, also for a merged hunt, whose runs lie in its shards.
func (page index) Link(dir string) string {
	if page.mergedIn == "" || reportLink(dir) == "" {
		return reportLink(dir)
	}

	from, _ := filepath.Abs(page.mergedIn) // Rel then fails too
	to, _ := filepath.Abs(filepath.Join(dir, report.FileName))
	relative, err := filepath.Rel(from, to)
	if err != nil {
		return ""
	}
	return (&url.URL{Path: relative}).String()
}

// reportLink returns the URL of the report of a run, relative to the page. It is empty if the hunt has no such run.
func reportLink(dir string) string {
	match := ownRun.FindStringSubmatch(filepath.Clean(dir))
	if match == nil {
		return ""
	}
	return (&url.URL{Path: match[1] + "/" + report.FileName}).EscapedPath()
}
