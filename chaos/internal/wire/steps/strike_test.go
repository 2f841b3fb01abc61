package steps

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestAStrikeSurvivesItsParametersAndEachIsOneWord(t *testing.T) {
	word := rapid.StringMatching(`any|[a-zA-Z/*:;%+#,="→é]{1,6}`)
	name := rapid.Custom(func(t *rapid.T) string { return strings.Join(rapid.SliceOfN(word, 1, 4).Draw(t, "words"), " ") })

	rapid.Check(t, func(t *rapid.T) {
		step := Step{Request: name.Draw(t, "request"), Nth: rapid.IntRange(0, 3).Draw(t, "nth")}
		step.Kind = Kind{Sender: name.Draw(t, "sender"), Receiver: name.Draw(t, "receiver"), Message: name.Draw(t, "message")}
		want := NewStrike(step, rapid.SampledFrom(Faults()).Draw(t, "fault"))
		if want.Fault == Twice { // it needs a request
			want.Nth = max(want.Nth, 1)
		}
		want.Times = rapid.IntRange(1, 10).Draw(t, "times")
		want.Within = rapid.SampledFrom([]time.Duration{Brief, Long, time.Second}).Draw(t, "within")

		for param, value := range want.Params() {
			if strings.ContainsAny(value, " #,") {
				t.Fatalf("%s=%s would not stay one word of a schedule", param, value)
			}
		}
		if got, err := ParseStrike(want.Params()); got != want || err != nil {
			t.Fatalf("%+v became %+v, with the error %v", want, got, err)
		}
	})
}

func TestAWrongStrikeIsRefusedWithItsCause(t *testing.T) {
	for cause, params := range map[string]map[string]string{
		"together":           {"message": "COMMIT"},
		"without a request":  {"fault": string(Twice), "nth": "0"},
		"invalid escape":     {"sender": "api", "receiver": "db", "message": "100%"},
		"would hit the load": {"sender": Load, "receiver": "api", "message": "pay", "fault": string(KillSender)},
	} {
		if _, err := ParseStrike(params); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%v has the error %v, want %q", params, err, cause)
		}
	}
}

func TestTheDiagramHasTheRequestsAroundTheFault(t *testing.T) {
	lines := slices.Repeat([]Line{{Sender: "api", Receiver: "db", Message: "SELECT"}}, 30)
	lines = append(lines,
		Line{Sender: "db", Receiver: "api", Message: "reply to SELECT", Reply: true},
		Line{Sender: "db", Receiver: "api", Message: "reply to COMMIT", Reply: true, Note: "lost", Fault: true},
		Line{Note: "api starts\x1b again"})

	got := Diagram(lines)
	if len(got) != 7 || got[5] != "db → api  reply to COMMIT  ✗ lost" || strings.Contains(got[6], "\x1b") {
		t.Errorf("the diagram is\n%s", strings.Join(got, "\n"))
	}
}

func TestAStepWithoutARequestBelongsToTheRequestThatHasIt(t *testing.T) {
	note := Step{Request: "note", Kind: Kind{Sender: "api", Receiver: "redis", Message: "SET note"}, Nth: 1}
	pay := Step{Request: "pay", Kind: Kind{Sender: "api", Receiver: "redis", Message: "INCR paid"}, Nth: 1}
	catalog := Catalog{Requests: []Request{{Name: "note", Steps: []Listed{{Step: note}}}, {Name: "pay", Steps: []Listed{{Step: pay}}}}}

	got := catalog.Locate(Step{Kind: pay.Kind, Nth: 1})
	if want := "request=pay sender=api receiver=redis message=INCR+paid"; got.Words() != want {
		t.Errorf("the step is %q, want %q", got.Words(), want)
	}
}
