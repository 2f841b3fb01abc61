package report

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/linearizability"
)

// A run can have several violations, each of which may belong to another finding or to an accepted bug. A page is about one of them, its
// subject: the headline, the drawing, the story and the logs are all that of the subject.

// About returns the run with another subject than its gravest violation.
func (r Run) About(v verdict.Violation) Run {
	r.subject = &v
	return r
}

// violations returns those of a failed run, the subject first.
func (r Run) violations() []verdict.Violation {
	all := r.Violations()
	if r.subject == nil {
		return all
	}
	others := slices.DeleteFunc(all, func(v verdict.Violation) bool { return nameOf(v) == nameOf(*r.subject) })
	return slices.Insert(others, 0, *r.subject)
}

func nameOf(v verdict.Violation) [3]string { return [3]string{v.Check.Name, v.Kind, v.Function} }

// WriteAbout returns the name of the page in the run directory whose subject is v. Unless that is FileName, it writes the page.
func (r Run) WriteAbout(dir string, v verdict.Violation) (string, error) {
	all := r.Violations()
	if len(all) == 0 || nameOf(all[0]) == nameOf(v) {
		return FileName, nil
	}

	var page bytes.Buffer
	if err := r.About(v).HTML(&page); err != nil {
		return "", err
	}
	name := fmt.Sprintf("report-%.3x.html", sha256.Sum256(fmt.Append(nil, nameOf(v))))
	return name, harness.ReplaceFile(dir, name, page.Bytes())
}

// withSubjectFirst moves the key of the subject to the front of the failed keys, with the explanation of the subject.
func (r Run) withSubjectFirst(failing []linearizability.KeyReport) []linearizability.KeyReport {
	if r.Verdict != verdict.Fail || !r.drawsSubject() || len(r.Linearizable.Failing()) == 0 {
		return failing
	}

	m := r.wrongReply(r.violations()[0])
	i := slices.IndexFunc(failing, func(k linearizability.KeyReport) bool { return k.Key == m.Key })
	if i < 0 || len(m.Operations) == 0 {
		return failing
	}

	first := failing[i]
	first.Message = m.Sentence
	first.Explanation = &m.Explanation
	return slices.Concat([]linearizability.KeyReport{first}, failing[:i], failing[i+1:])
}

// drawsSubject reports whether the first drawing of a key belongs to the top of the page. The checker of the history is the first check.
func (r Run) drawsSubject() bool {
	if all := r.violations(); len(all) > 0 && all[0].Check.Name == verdict.LinearizableCheck && len(r.Linearizable.Failing()) > 0 {
		_, isReplaced := r.contradictionBeforeFaults(r.wrongReply(all[0]))
		return !isReplaced
	}
	if r.subject == nil {
		return true
	}
	return r.subject.Check.Name == verdict.LinearizableCheck || len(r.Checks) > 0 && r.subject.Check.Name == r.Checks[0].Name
}

// isPage reports whether a file of a run is one of its report pages.
func isPage(name string) bool {
	return strings.HasPrefix(name, "report") && strings.HasSuffix(name, ".html")
}
