package parcel

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/harness"
)

const (
	issueFile    = "issue.md"
	scriptFile   = "repeat.sh"
	scheduleFile = "schedule.txt"
	baselineFile = "baseline.json"
	sourcesDir   = "_files" // the go command skips a folder with such a name

	baselineFlag = "baseline"
)

// Finding is a failed run.
type Finding struct {
	Run                 string             // its directory
	Subject             *verdict.Violation // of its page; nil for the gravest violation of the run
	Title, Reason       string
	Story, Logs, Likely []string
	Schedule            string
	Flags               map[string]string // of raftlab run, by name
	Exact               bool              // the seed repeats the run
}

// Write makes the folder dir.
func (s *Sources) Write(dir string, f Finding) error {
	s.learnSecrets(f.Flags)
	run, err := report.Read(f.Run)
	if err != nil {
		return err
	}
	if f.Subject != nil {
		run = run.About(*f.Subject)
	}
	run.Again = command(dir)
	results, err := s.results(run, f)
	if err != nil {
		return err
	}

	files := map[string]file{
		issueFile:    {s.issue(run, f), 0o644},
		scriptFile:   {s.withoutShortPasswords(s.script(f)), 0o755},
		scheduleFile: {s.withoutSecrets(f.Schedule), 0o644},
	}
	for name, text := range results {
		files[name] = file{s.publicResult(text), 0o644}
	}
	for name, source := range s.files {
		source.text = s.publicSource(filepath.Join(s.root, filepath.Dir(name)), source.text)
		if isEnvFile(name) {
			source.text = s.withoutShortPasswords(source.text)
		}
		files[filepath.Join(sourcesDir, name)] = source
	}

	for name, content := range files {
		to := filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, []byte(content.text), content.mode))
		if err != nil {
			return err
		}
	}
	return nil
}

// linked are the files of a run to which its page refers.
var linked = []string{harness.HistoryFile, "linear-*.html", "*.log", "nodes/*/log"}

// results returns the page, its files, and the baseline of an application.
func (s *Sources) results(run report.Run, f Finding) (map[string]string, error) {
	run.Files = slices.DeleteFunc(run.Files, func(file report.File) bool {
		return !slices.ContainsFunc(linked, func(pattern string) bool {
			matches, _ := path.Match(pattern, file.Name)
			return matches
		})
	})
	for name, value := range run.Options { // before the page escapes them
		if text, isText := value.(string); isText {
			run.Options[name] = s.flagValue(s.root, name, text)
		}
	}

	var page strings.Builder
	err := run.HTML(&page)
	texts := map[string]string{report.FileName: page.String()}
	read := func(name, from string) {
		content, unread := os.ReadFile(from)
		texts[name] = string(content)
		err = errors.Join(err, unread)
	}
	for _, file := range run.Files {
		read(file.Name, filepath.Join(f.Run, file.Name))
	}
	if from := f.Flags[baselineFlag]; from != "" {
		read(baselineFile, from)
	}
	return texts, err
}

// issue returns Markdown. What the system has said stands in blocks of code, where it mentions no user and links nothing.
func (s *Sources) issue(run report.Run, f Finding) string {
	var b strings.Builder
	section := func(sentence string, lines ...string) {
		if len(lines) == 0 {
			return
		}
		b.WriteString("\n" + sentence + "\n\n")
		for _, line := range lines {
			b.WriteString("    " + humanize.Printable(s.publicResult(line)) + "\n")
		}
	}

	var tested []string
	for _, name := range slices.Sorted(maps.Keys(run.Origin)) {
		tested = append(tested, name+": "+run.Origin[name])
	}
	tested = append(tested, fmt.Sprintf("raftlab: %s, %s, %s", run.Versions["raftlab"], run.Versions["go"], run.Versions["os"]))

	var needed []string
	for _, name := range slices.Sorted(maps.Keys(s.needed)) {
		needed = append(needed, name+" ("+s.needed[name]+")")
	}

	where := "a checkout of this commit"
	if s.commit == "" {
		where = "the project (it was not in a Git repository)"
	}
	how := "A rerun injects the same faults with different timing, so it may take several tries to fail."
	if f.Exact {
		how = "The run was a deterministic simulation: the same binaries and raftlab version reproduce it exactly."
	}
	version := run.Versions["raftlab"]
	isUnversioned := version == "(devel)" || version == "unknown" || strings.HasSuffix(version, "+changes")
	if f.Exact && isUnversioned {
		how += " This raftlab build has no version, so ask the sender for its binary."
	}

	b.WriteString("# " + humanize.Markdown(s.publicResult(f.Title)) + "\n")
	section("A raftlab fault injection test failed:", humanize.Wrap(s.publicResult(f.Reason), humanize.LineMax)...)
	section("What happened (`report.html` has the timeline, the operations and the logs):", f.Story...)
	section("Relevant log lines:", f.Logs...)
	section("Likely cause, based on what was recorded:", f.Likely...)
	section("What was tested:", tested...)
	section(how+" Copy this directory into "+where+", and run:", run.Again)
	section("The script adds or replaces these files, from `"+sourcesDir+"`. Secrets are masked with x's.", brief(s.added())...)
	section("It deletes these files:", brief(s.deleted)...)
	section("You must supply these files, unless your build generates them. The test used them, but they are not included:", brief(needed)...)
	section("You must set these environment variables in your shell or in `.env`:", slices.Sorted(slices.Values(s.withheld))...)
	section("These files differ from the commit but are not included. Ask for any that the client or the build reads:", brief(s.unseen)...)
	return b.String()
}

func brief(names []string) []string {
	const most = 12
	if len(names) <= most {
		return names
	}
	return append(names[:most:most], fmt.Sprintf("and %d more", len(names)-most))
}
