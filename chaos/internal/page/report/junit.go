package report

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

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
		Properties []property `xml:"properties>property"`
		Cases      []testCase `xml:"testcase"`
	}
	property struct {
		Name  string `xml:"name,attr"`
		Value string `xml:"value,attr"`
	}
	testCase struct {
		Name    string   `xml:"name,attr"`
		Class   string   `xml:"classname,attr"`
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

// JUnit writes the run as a test suite with a test case for each check. FAIL becomes a failure, UNKNOWN an error, and NOTHING a
// skipped test case. The class is the scenario, without a time or a seed, because a CI server follows a test by its class and its
// name. ENVIRONMENT becomes an error if the whole run has this verdict, and otherwise a skipped test case. If no check
// explains why the run did not pass, an additional test case contains the reason.
func (r Run) JUnit(w io.Writer) error {
	s := suite{Name: r.Scenario, Seconds: fmt.Sprintf("%.3f", r.Took.Seconds()), Properties: []property{
		{"seed", fmt.Sprint(r.Seed)}, {"verdict", string(r.Verdict)}, {"backend", r.Backend}, {"system", r.System},
		{"run again", r.Again}, {"raftlab", r.Versions["raftlab"]},
	}}
	if !r.Started.IsZero() {
		s.Started = r.Started.UTC().Format("2006-01-02T15:04:05")
	}

	for _, c := range r.checksOrReason() {
		test := testCase{Name: c.Name, Class: "raftlab." + cmp.Or(r.Scenario, "run"), Out: c.Looked}
		p := &problem{Message: c.Reason, Text: strings.TrimSpace(c.Reason + "\n" + c.Looked)} // some CI systems show only the text
		if r.Again != "" {
			p.Text += "\nrun again: " + r.Again
		}

		switch {
		case c.Verdict == verdict.Pass:
		case c.Verdict == verdict.Fail:
			test.Failure = p
			s.Failures++
		case r.skips(c):
			test.Skipped = &problem{Message: c.Reason}
			s.Skipped++
		default: // UNKNOWN, or ENVIRONMENT for the whole run: CI would show a success if all test cases were skipped
			test.Error = p
			s.Errors++
		}
		s.Cases = append(s.Cases, test)
	}
	s.Tests = len(s.Cases)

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
