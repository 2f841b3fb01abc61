package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

func declared(t *testing.T, texts ...string) (all []Destination) {
	t.Helper()
	for _, text := range texts {
		to, err := ParseDestination(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, to)
	}
	return all
}

// lookUp returns the address that a service gets for an outside host.
func lookUp(m *Monitor, host string) netip.Addr {
	answers := m.Answer("api", host, dnsmessage.Question{Name: dnsmessage.MustNewName(host + "."), Type: dnsmessage.TypeA})
	return netip.AddrFrom4(answers[0].Body.(*dnsmessage.AResource).A)
}

func TestADestinationIsAHostWithAnOptionalPort(t *testing.T) {
	for text, want := range map[string]string{
		"DB.example.:5432": "db.example:5432", "*.example": "*.example", "[fd00:0::1]:9": "[fd00::1]:9", "fd00::1": "fd00::1",
		"https://db.example": "", "db.example:http": "", "db.example:70000": "", ":80": "", "db[1]": "", "10.0.0.0/8": "",
	} {
		got, err := ParseDestination(text)
		if got.String() != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %v and the error %v, want %q", text, got, err, want)
		}
	}
}

func TestALookupAloneIsNoAttempt(t *testing.T) {
	m := NewMonitor(Rules{})
	lookUp(m, "unused.example")
	if m.Question().IsOpen() {
		t.Error(m.Question())
	}
}

func TestAnOptionalDestinationHidesNoOther(t *testing.T) {
	m := NewMonitor(Rules{Optional: declared(t, "*.traces.example", "stats.example:8125")})
	for i := range 10 * attemptsMax {
		m.Blocked("api", netip.AddrPortFrom(lookUp(m, fmt.Sprintf("h%d.traces.example", i)), 443))
	}
	m.Blocked("api", netip.AddrPortFrom(lookUp(m, "stats.example"), 8125))
	m.Blocked("api", netip.AddrPortFrom(lookUp(m, "stats.example"), 5432))

	if got, want := m.Question().Attempts, []Attempt{{"api", Destination{"stats.example", 5432}}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAnOptionalDestinationStaysBlockedAlthoughAPatternAllowsIt(t *testing.T) {
	a := Access{Allowed: declared(t, "*.corp.example:443"), Optional: declared(t, "traces.corp.example")}
	if open, blocked := a.OpenPorts("pay.corp.example"), a.OpenPorts("traces.corp.example"); len(open) != 1 || len(blocked) != 0 {
		t.Errorf("the open ports are %v and %v", open, blocked)
	}
}

func TestAQuestionListsEachDestinationOnceAndRepeatsWhatIsDeclared(t *testing.T) {
	access := Access{Services: []string{"vpn"}, Optional: declared(t, "stats.example")}
	db, ping := Destination{"db.example", 5432}, Destination{"fd00::1", 0}
	first := Question{Attempts: []Attempt{{"worker", db}, {"api", ping}}, Declared: access}
	second := Question{Attempts: []Attempt{{"api", db}, {"worker", db}}, Declared: access}

	got := first.Join(second).String()
	for _, want := range []string{
		"(to db.example:5432 from api and worker, to fd00::1 from api)",
		"x-raftlab: optional-destinations: stats.example,db.example:5432,fd00::1;",
		"x-raftlab: host-access: 'vpn,db.example:5432,[fd00::1]:0'",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s\nlacks %s", got, want)
		}
	}
}

func TestVirtualTimeAsksOnlyForAnAllowanceThatTheProjectLacks(t *testing.T) {
	for allowed, asks := range map[string]bool{"peer.example:8000": false, "*.example:8000": false, "peer.example:80": true} {
		q := Question{Attempts: []Attempt{{"api", Destination{"peer.example", 8000}}}, InVirtualTime: true}
		q.Declared.Allowed = declared(t, allowed)

		if got := q.String(); strings.Contains(got, "x-raftlab: host-access:") != asks || !strings.Contains(got, "use containers") {
			t.Errorf("with %s: %s", allowed, got)
		}
	}
}
