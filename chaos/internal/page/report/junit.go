package report

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/verdict"
)

// The following types describe the part of the JUnit format that all CI systems support.
type (
	suite struct {
		XMLName    xml.Name   `xml:"testsuite"`
		Name       string     `xml:"name,attr"`
		Tests      int        `xml:"tests,attr"`
		Failures   int        `xml:"failures,attr"`
		Errors     int        `xml:"errors,attr"`
		Skipped    int        `xml:"skipped,attr"`
		Seconds    string     `xml:"time,attr"`
		Started    string     `xml:"timestamp,attr,omitempty"`
		Properties []Property `xml:"properties>property"`
		Cases      []testCase `xml:"testcase"`
	}
	testCase struct {
		Name    string   `xml:"name,attr"`
		Class   string   `xml:"classname,attr"`
		Seconds string   `xml:"time,attr,omitempty"`
		Failure *problem `xml:"failure"`
		Error   *problem `xml:"error"`
		Skipped *problem `xml:"skipped"`
		Out     string   `xml:"system-out,omitempty"`
	}
	problem struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
)

// Suite is the content of a JUnit file.
type Suite struct {
	Name       string // also gives the class of the cases, so it has no time and no seed: a CI server follows a test by class and name
	Started    time.Time
	Took       time.Duration
	Properties []Property
	Cases      []Case
}

type Property struct {
	Name  string `xml:"name,attr"`
	Value string `xml:"value,attr"`
}

// Case is a test case. FAIL becomes a failure, UNKNOWN and ENVIRONMENT an error, and NOTHING a skipped case.
type Case struct {
	Name    string
	Verdict verdict.Verdict
	Took    *time.Duration // nil if the case has no time of its own
	Message string         // why it did not pass, in one line
	Details string         // of a failure or an error; some CI systems show only this
	Out     string
}

// JUnit writes the run as a test suite with a test case for each check. ENVIRONMENT becomes an error if the whole run has this verdict,
// because CI would show a success if all cases were skipped. If no check explains why the run did not pass, an additional test case
// contains the reason.
func (r Run) JUnit(w io.Writer) error {
	s := Suite{Name: r.Scenario, Started: r.Started, Took: r.Took, Properties: []Property{
		{"seed", fmt.Sprint(r.Seed)}, {"verdict", string(r.Verdict)}, {"backend", r.Backend}, {"system", r.System},
		{"run again", r.Again}, {"raftlab", r.Versions["raftlab"]},
	}}
	for _, c := range r.checksOrReason() {
		test := Case{Name: c.Name, Verdict: c.Verdict, Message: c.Reason, Details: strings.TrimSpace(c.Reason + "\n" + c.Looked), Out: c.Looked}
		if r.Again != "" {
			test.Details += "\nrepeat: " + r.Again
		}
		if r.skips(c) {
			test.Verdict = verdict.Nothing
		}
		s.Cases = append(s.Cases, test)
	}
	return s.Write(w)
}

func junitTime(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }

func (all Suite) Write(w io.Writer) error {
	s := suite{Name: all.Name, Tests: len(all.Cases), Seconds: junitTime(all.Took), Properties: all.Properties}
	if !all.Started.IsZero() {
		s.Started = all.Started.UTC().Format("2006-01-02T15:04:05")
	}

	for _, c := range all.Cases {
		test := testCase{Name: c.Name, Class: "raftlab." + cmp.Or(all.Name, "run"), Out: c.Out}
		if c.Took != nil {
			test.Seconds = junitTime(*c.Took)
		}

		switch c.Verdict {
		case verdict.Pass:
		case verdict.Fail:
			test.Failure = &problem{Message: c.Message, Text: c.Details}
			s.Failures++
		case verdict.Nothing:
			test.Skipped = &problem{Message: c.Message}
			s.Skipped++
		default:
			test.Error = &problem{Message: c.Message, Text: c.Details}
			s.Errors++
		}
		s.Cases = append(s.Cases, test)
	}

	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	e := xml.NewEncoder(w)
	e.Indent("", "  ")
	if err := e.Encode(s); err != nil {
		return fmt.Errorf("report: junit: %w", err)
	}
	_, err := io.WriteString(w, "\n")
	return err
}

// skips reports whether JUnit writes the check as a skipped test case.
func (r Run) skips(c verdict.Check) bool {
	return c.Verdict == verdict.Nothing || c.Verdict == verdict.Environment && r.Verdict != verdict.Environment
}

// checksOrReason returns the checks of the run. If none of them explains why the run did not pass, checksOrReason adds a first check
// with the verdict and the reason of the run.
func (r Run) checksOrReason() []verdict.Check {
	explains := func(c verdict.Check) bool { return c.Verdict != verdict.Pass && !r.skips(c) }
	if r.Verdict == verdict.Pass || slices.ContainsFunc(r.Checks, explains) {
		return r.Checks
	}
	return append([]verdict.Check{{Name: "run", Verdict: r.Verdict, Reason: r.Reason}}, r.Checks...)
}

// Annotations returns GitHub workflow commands, one for each check that prevents a PASS.
func (r Run) Annotations() []string {
	if r.Verdict == verdict.Pass {
		return nil
	}
	title := fmt.Sprintf("%s: %s seed %d", r.Verdict, r.Scenario, r.Seed)
	var lines []string
	for _, c := range r.checksOrReason() {
		if !ok(c) {
			lines = append(lines, annotation(title, c.Name+": "+c.Reason))
		}
	}
	return lines
}

func annotation(title, message string) string {
	data := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A")
	value := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A", ":", "%3A", ",", "%2C")
	return fmt.Sprintf("::error title=%s::%s", value.Replace(title), data.Replace(message))
}
