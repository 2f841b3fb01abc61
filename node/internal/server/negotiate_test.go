package server

import (
	"encoding/base64"
	"strings"
	"testing"

	"raftlab/node/transport"
)

func TestRequestsOfCommonClientsGetTheStatusOfRFC9110(t *testing.T) {
	m := startOne(t, nil)
	callHandler(m.server, "PUT", "/user%2Fauth0|7", "v").want(t, 200)
	callHandler(m.server, "GET", "/v1/kv/user/auth0%7C7", "").want(t, 200)
	do(t, m, "GET", keysPath+"?values=True&redirect=False", "").want(t, 200)
	do(t, m, "GET", "/missing", "", "If-Match", "*").want(t, 404)
	do(t, m, "GET", keysPath, "", "If-Match", "*").want(t, 200)
	do(t, m, "GET", keysPath, "", "If-Match", `"3"`).want(t, 412)
	do(t, m, "PUT", "/k", "v", "Content-Encoding", "Identity").want(t, 200)
}

func TestOnlyARefusedCodingGetsAcceptEncoding(t *testing.T) {
	m := startOne(t, nil)
	coding := do(t, m, "PUT", "/k", "v", "Content-Encoding", "gzip").want(t, 415).h.Get("Accept-Encoding")
	media := do(t, m, "PUT", "/k", "v", "Content-Type", "multipart/form-data").want(t, 415).h.Get("Accept-Encoding")
	if coding != "identity" || media != "" {
		t.Errorf("Accept-Encoding is %q for a coding and %q for a media type, want identity and none", coding, media)
	}
}

func TestTheHomePageFollowsTheWeightsInAccept(t *testing.T) {
	m := startOne(t, nil)
	for accept, want := range map[string]string{
		"text/html;q=0": typeText, "*/*": typeText, "TEXT/HTML, */*;q=0.8": typeHTML, "text/html; q=0.5, application/json": typeJSON,
	} {
		got := do(t, m, "GET", "/", "", "Accept", accept).h.Get("Content-Type")
		if !strings.HasPrefix(got, want) {
			t.Errorf("Accept: %s gets %s, want %s", accept, got, want)
		}
	}
}

func TestHEADLeavesNoWatchAndNoSnapshot(t *testing.T) {
	m := startOne(t, nil)
	do(t, m, "HEAD", watchPath, "").want(t, 200)
	do(t, m, "HEAD", backupPath, "").want(t, 200)

	_, _, taken := m.node.SnapshotStat()
	if taken || m.server.hub.Watchers() > 0 {
		t.Errorf("the node has %d watches; it has taken a snapshot: %t", m.server.hub.Watchers(), taken)
	}
}

func TestTheReplyToAPutIsSmall(t *testing.T) {
	m := startOne(t, nil)
	xml := strings.Repeat("<a>", 1000)
	echo := do(t, m, "PUT", "/k", xml).want(t, 200).body
	minimal := do(t, m, "PUT", "/k", xml, "Prefer", "wait=5, return=minimal").want(t, 200).body
	if !strings.Contains(echo, xml) || minimal != string(replyWithoutValue) {
		t.Errorf("%d bytes get a reply of %d bytes, and of %d with return=minimal", len(xml), len(echo), len(minimal))
	}
}

func TestABrowserShowsTheTokenAsAPassword(t *testing.T) {
	m := startOne(t, func(c *Config) { c.Tokens = onlyToken("se:cret") })
	basic := func(password string) string {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte("ada:"+password))
	}

	challenge := do(t, m, "GET", "/", "", "Accept", typeHTML).want(t, 401).h.Get("WWW-Authenticate")
	if !strings.HasPrefix(challenge, "Basic ") {
		t.Errorf("a browser gets the challenge %q, so it does not ask for a password", challenge)
	}
	do(t, m, "GET", "/", "", "Authorization", basic("se:cret")).want(t, 200)
	do(t, m, "GET", "/", "", "Authorization", basic("wrong")).want(t, 401)
	do(t, m, "PUT", "/k", "v", "Authorization", basic("se:cret"), "Sec-Fetch-Site", "cross-site").wantError(t, 403, "cross_origin")
	do(t, m, "POST", transport.SnapshotPath, "", "Authorization", basic("se:cret")).want(t, 401)
}
