package launch

import (
	"fmt"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/text/mask"
)

// thinAPI has the lines 3 to 6 of the file that writeFolder writes.
const thinAPI = "  http:\n    get: GET /kv/{key}\n    put: PUT /kv/{key} {value}\n    missing: 404\n"

func TestAMistakeInTheFieldHTTPGetsOneErrorWithItsLine(t *testing.T) {
	for lines, want := range map[string]string{
		"delte: DELETE /{key}":                    "did you mean delete?",
		"delete: DELETE /{kye}":                   "placeholder {kye}",
		"delete: DELETE /keys":                    "is missing {key}",
		"delete: DELETE http://example.com/{key}": "must be a request",
		`delete: POST /del {"key":{key}}`:         "stands in quotes",
		"encoding: hex":                           "only base64 is supported",
		"headers: X-ID":                           "must be a mapping",
		"headers: {X ID: a}":                      "a valid header name",
		"headers: {X-ID: '{key}'}":                "placeholder {key}",
		"status-port: 70000":                      "must be a port",
		"roles: {boss: 2}\n    status: GET /status\n    role: role\n    term: term": "must be leader",
		"roles: {leader: 2, follower: 2}":                                           "both follower and leader",
		"add: [POST /join, /promote]\n    member: GET /members/{name}":              "must be a request",
		"value: data[":            "is not a path",
		"value: $.data":           `without "$."`,
		"value: [a]":              "quote it",
		"not-executed: no leader": "must be a status code",
		"confirmed: 200\n    not-executed: 200 busy":   "as in confirmed: '200 !busy'",
		"not-executed: 404":                            "contradicts",
		"status: /status":                              `such as "GET /status"`,
		"status: GET /status":                          "requires role",
		"term: term":                                   "requires a status request",
		"add: PUT /members/{name}":                     "requires member",
		"member: GET /members/{key}":                   "placeholder {key}",
		"voter: ids[?@=='{nme}']\n    member: GET /ms": "did you mean {name}?",
		"token: ${RAFTLAB_TEST_UNSET}":                 "needs the environment variable",
	} {
		_, err := parsed(t, "no-faults --system "+writeFolder(t, thinAPI+"    "+lines)).Plan()
		if got := fmt.Sprint(err); !strings.Contains(got, ", line 7") || !strings.Contains(got, want) || strings.Contains(got, "\n") {
			t.Errorf("%s: got the error %v, want line 7 and %q", lines, err, want)
		}
	}
}

func TestTheFieldHTTPGivesASystemItsFunctionsItsStatusAndItsTasks(t *testing.T) {
	more := "    status: GET /status\n    role: role\n    term: term\n    member: GET /members/{name}\n  commands: {add: dbctl add}"
	p := planned(t, "no-faults --system "+writeFolder(t, thinAPI+more))
	system, err := p.openWithClients()

	_, inspects := harness.Capability[harness.Inspector](system)
	changesMembers := harness.Performs(system, harness.AddTask) && harness.Performs(system, harness.MemberTask)
	if kinds := harness.Kinds(system); err != nil || len(kinds) != 2 || !inspects || !changesMembers {
		t.Errorf("got the functions %v, a status: %t, tasks: %t, and the error %v", kinds, inspects, changesMembers, err)
	}
}

func TestTheCredentialsInTheFieldHTTPAreSecrets(t *testing.T) {
	p := planned(t, "no-faults --system "+writeFolder(t, thinAPI+"    token: made-up-0815\n    headers: {Authorization: Basic bWFkZS11cA==, X-API-Key: made-up-0816}"))

	if token := p.NewStore().Token; token != "made-up-0815" || mask.Text(token) == token {
		t.Errorf("the token is shown as %q", mask.Text(token))
	}
	if shown := mask.Text("bWFkZS11cA== made-up-0816"); strings.Trim(shown, "* ") != "" {
		t.Errorf("the headers are shown as %q", shown)
	}
}

func TestAVariantChoosesBetweenTheFieldHTTPAndAClientProgram(t *testing.T) {
	dir := writeFolder(t, thinAPI+"  variants: {own: {client: client}, other: {http: {missing: 410}}}")

	if planned(t, "no-faults --system "+dir+":own").Described() {
		t.Error("the client of the variant has no effect")
	}
	if store := planned(t, "no-faults --system "+dir+":other").NewStore(); store.Replies.Missing[0] != "410" || len(store.Kinds()) != 2 {
		t.Errorf("the variant has the replies %+v and the functions %v", store.Replies, store.Kinds())
	}
}
