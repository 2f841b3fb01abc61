package steps

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// BatchMax trials share one wait for the recovery and the invariants, which costs more than all of them.
const BatchMax = 12

// Strike is a fault at a step.
type Strike struct {
	Step
	Fault  Fault         `json:"fault"`
	Times  int           `json:"times"`           // the number of requests in a row that get the fault
	Within time.Duration `json:"within_ns"`       // the longest delay or pause
	Error  string        `json:"error,omitempty"` // of Refuse; empty for the first that the request can get
}

// NewStrike returns the usual form of a fault.
func NewStrike(step Step, fault Fault) Strike {
	return Strike{Step: step, Fault: fault, Times: 1, Within: cmp.Or(fault.Type().Within, Brief)}
}

// Acts returns how often a trial must reach the step.
func (s Strike) Acts() int {
	if s.Fault.Type().Repeats {
		return 1
	}
	return s.Times
}

// Sweeps reports whether the strike names no message, and so stands for all steps of its request.
func (s Strike) Sweeps() bool { return s.Message == "" }

// Victim returns the service that the fault kills or pauses, or an empty string.
func (s Strike) Victim() string { return s.Fault.Type().Victim.Of(s.Sender, s.Receiver) }

// RepeatsAfterwards reports whether the strike repeats a request after its end. `twice` does so at a message of the load itself.
func (s Strike) RepeatsAfterwards() bool { return s.Fault == Twice && s.Sender == Load }

// IsProlonged reports whether the strike waits longer than the usual form of its fault.
func (s Strike) IsProlonged() bool { return s.Within > NewStrike(s.Step, s.Fault).Within }

// Batch is equal for the strikes that may share a wait for the recovery. A kill must not follow a fault at another service, because it
// would repair what that one has broken. And a start that still suffers from the last trial would not reach its step.
func (s Strike) Batch() string {
	switch {
	case s.AtStart():
		return s.Step.String()
	case s.Fault.Type().Kills:
		return "kills of " + s.Victim()
	}
	return "messages"
}

// Label names the fault without its step, such as "step-kill-sender" or "step-reset-often".
func (s Strike) Label() string {
	label := s.Fault.Type().Name
	if s.IsProlonged() {
		label = strings.Replace(label, "step-", "step-long-", 1)
	}
	if s.Acts() > 1 && s.Fault != Truncate { // whose strikes differ from each other
		label += "-often"
	}
	return label
}

// Condition completes a sentence that ends with "if", as in "COMMIT from api to db comes late".
func (t Trial) Condition() string {
	s := t.Strike
	isReply := slices.ContainsFunc(t.Lines, func(l Line) bool { return l.Fault && l.Reply && l.Answer.Status == 0 })

	message := s.Message
	if s.Nth > 1 {
		message = "the " + ordinal(s.Nth) + " " + message
	} else if isReply {
		message = "the " + message
	}
	sender := strings.Replace(s.Sender, Load, "the load", 1)
	receiver := strings.Replace(s.Receiver, Load, "the load", 1)
	words := strings.NewReplacer("MESSAGE", message, "SENDER", sender, "RECEIVER", receiver, "ERROR", s.errorPhrase())
	text := words.Replace(s.Fault.Type().Sentence)
	if s.RepeatsAfterwards() {
		text = "the same request is repeated after it completes"
	}

	if s.Times > 1 {
		text += fmt.Sprintf(", up to %d times in a row", s.Times)
	}
	switch {
	case s.AtStart():
		text += ", during startup"
	case s.Request != "":
		text += ", in the request " + s.Request
	}
	return text
}

// Unset is the default of the parameters that are names.
const Unset = "any"

// escaped makes a name one word of a schedule, in which # begins a comment. In --faults, a comma ends a fault.
func escaped(name string) string {
	if name == Unset {
		return "%61ny"
	}
	return strings.NewReplacer("%", "%25", "+", "%2B", "#", "%23", ",", "%2C", " ", "+").Replace(strings.Join(strings.Fields(name), " "))
}

// Params returns the strike as the parameters of the fault `step`, without those that have their default.
func (s Strike) Params() map[string]string {
	params := map[string]string{"fault": string(s.Fault)}
	for param, name := range map[string]string{"request": s.Request, "sender": s.Sender, "receiver": s.Receiver, "message": s.Message} {
		if name != "" {
			params[param] = escaped(name)
		}
	}

	if s.Error != "" {
		params["error"] = s.Error
	}
	if s.Nth != 1 {
		params["nth"] = strconv.Itoa(s.Nth)
	}
	if s.Times != 1 {
		params["times"] = strconv.Itoa(s.Times)
	}
	if s.Within != NewStrike(s.Step, s.Fault).Within {
		params["within"] = s.Within.String()
	}
	return params
}

// Words returns a step as a schedule names it, such as "sender=api receiver=db message=COMMIT nth=2".
func (s Step) Words() string {
	params := NewStrike(s, Reset).Params()

	var words []string
	for _, param := range []string{"request", "sender", "receiver", "message", "nth"} {
		if value, isSet := params[param]; isSet {
			words = append(words, param+"="+value)
		}
	}
	return strings.Join(words, " ")
}

// ParseStrike reads the result of Params. Package fault has checked the units of the parameters.
func ParseStrike(params map[string]string) (Strike, error) {
	s := NewStrike(Step{}, Fault(cmp.Or(params["fault"], string(Reset))))
	s.Nth, _ = strconv.Atoi(cmp.Or(params["nth"], "1"))
	s.Times, _ = strconv.Atoi(cmp.Or(params["times"], "1"))
	s.Within, _ = time.ParseDuration(cmp.Or(params["within"], s.Within.String()))
	if params["error"] != Unset {
		s.Error = params["error"]
	}

	names := []*string{&s.Request, &s.Sender, &s.Receiver, &s.Message}
	for i, param := range []string{"request", "sender", "receiver", "message"} {
		if params[param] == Unset {
			continue
		}
		name, err := url.QueryUnescape(params[param])
		if err != nil {
			return s, fmt.Errorf("%s=%s has an invalid escape; write + for a space, and %%25 for %%", param, params[param])
		}
		*names[i] = name
	}

	named := s.Sender != "" && s.Receiver != "" && s.Message != ""
	switch {
	case !named && s.Kind != Kind{}:
		return s, errors.New("give sender, receiver and message together, or none of them for all steps of the request")
	case s.Error != "" && s.Fault != Refuse:
		return s, errors.New("only fault=refuse has an error")
	case s.Fault == Twice && s.InBackground():
		return s, errors.New("fault=twice repeats a request of the load, and nth=0 is a step without a request; leave nth out")
	case s.AtStart() && (s.Fault != KillSender || s.Times > 1 || s.InBackground()):
		return s, fmt.Errorf("request=%s takes only fault=%s, once, and an nth from 1", Start, KillSender)
	case s.Victim() == Load:
		return s, fmt.Errorf("fault=%s would hit the load, which no fault hits", s.Fault)
	}
	return s, nil
}
