package main

import (
	"bytes"
	"io"
	"log/slog"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"raftlab/node/internal/loglimit"
	"raftlab/node/internal/server"
)

const shopRights = `[{"name": "shop", "token": "s3cret", "write": ["shop/"], "read": ["*"]}]`

var shopGrants = []server.Grant{{Name: "shop", Token: "s3cret", Write: []string{"shop/"}, Read: []string{""}}}

func TestAWrongRightsFileKeepsTheOldRightsAtFirstAndIsExplainedWithoutAToken(t *testing.T) {
	t.Parallel()
	with := func(old, new string) string { return strings.Replace(shopRights, old, new, 1) }
	for text, says := range map[string]string{
		"":                                               "line 1: the file is truncated or not valid JSON",
		"[\n{\"token\": s3cret}]":                        "line 2: the file is truncated or not valid JSON",
		shopRights[:len(shopRights)-1]:                   "truncated",
		shopRights + shopRights:                          "not valid JSON",
		"null":                                           "must be a JSON array",
		`["s3cret"]`:                                     "must be an object",
		`[{"s3cret": ["shop/"]}]`:                        "unknown field",
		with(`"write"`, "\n\n\"Write\""):                 "line 3: unknown field",
		with(`"read"`, `"write"`):                        "line 1: duplicate field",
		with(`"name": "shop",`, ""):                      "requires the field name",
		with(`"s3cret"`, "7"):                            "requires the field token",
		with("s3cret", "s3cret 2"):                       "without spaces",
		with(`["shop/"]`, `"shop/"`):                     "lists of prefixes",
		with(`"shop/"`, `""`):                            "for all keys, write",
		with(`"shop/"`, "null"):                          "for all keys, write",
		with("shop/", "shop/*"):                          "no pattern",
		with("shop/", strings.Repeat("x", 513)):          "at most 512 bytes",
		with(`"shop"`, `"a\nb"`):                         "1 to 64 letters",
		with(`"shop"`, `"s3cret"`):                       "is itself a token",
		with("s3cret", "former"):                         "--token-file and shop have the same token",
		with("}", `}, {"name": "b", "token": "s3cret"}`): "shop and b have the same token",
	} {
		synctest.Test(t, func(t *testing.T) {
			o := withTokenFile(t, "--rights-file", writeTokens(t, filepath.Join(t.TempDir(), "rights"), shopRights))
			writeTokens(t, o.rightsFile, text)
			writeTokens(t, o.tokenFile, "former\nnext\n")

			var log bytes.Buffer
			o.tokenSources.reload(t.Context(), o.tokens, slog.New(slog.NewTextHandler(&log, nil)))
			if !strings.Contains(log.String(), says) || strings.Contains(log.String(), "s3cret") {
				t.Errorf("after the file %q, the log must say %q, and show no token:\n%s", text, says, &log)
			}
			if !reflect.DeepEqual(o.tokenSources.rights.grants, shopGrants) {
				t.Errorf("after the file %q, the node has the rights %+v", text, o.tokenSources.rights.grants)
			}
			if len(o.tokens.Own()) != 2 {
				t.Errorf("the file %q has held up a new token of --token-file", text)
			}

			_, err := parseOptions([]string{"--token-file", o.tokenFile, "--rights-file", o.rightsFile}, io.Discard)
			if err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("a start with the file %q has the error %v, want %q", text, err, says)
			}
		})
	}
}

func TestEachProblemOfTheRightsFileIsLoggedAtOnceAndOnlyOnce(t *testing.T) {
	t.Parallel()
	o := withTokenFile(t, "--rights-file", writeTokens(t, filepath.Join(t.TempDir(), "rights"), shopRights))
	var log bytes.Buffer
	logger := loglimit.New(slog.New(slog.NewTextHandler(&log, nil)))

	wrong := []string{"[", "null", `[{"name": "a b", "token": "t"}]`, `[{"name": "a", "token": "former"}]`}
	for _, text := range wrong {
		writeTokens(t, o.rightsFile, text)
		o.tokenSources.reload(t.Context(), o.tokens, logger)
		o.tokenSources.reload(t.Context(), o.tokens, logger)
	}

	if strings.Count(log.String(), "cannot load the new rights") != len(wrong) {
		t.Errorf("the log must have one line for each of %d wrong files:\n%s", len(wrong), &log)
	}
}

func TestARightsFileNeedsATokenWithAllRightsEvenIfItIsEmpty(t *testing.T) {
	_, err := parseOptions([]string{"--rights-file", writeTokens(t, filepath.Join(t.TempDir(), "rights"), "[]")}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "requires --token-file") {
		t.Errorf("got the error %v", err)
	}
}

func TestRaftdWatchEndsWhenTheReloadedFileWithdrawsItsRight(t *testing.T) {
	t.Parallel()
	rights := writeTokens(t, filepath.Join(t.TempDir(), "rights"), shopRights)
	m := start(t, "", t.TempDir(), "--token", "all", "--rights-file", rights)
	watch := asClient(t, []*member{m}, "watch", "billing/", "--token", "s3cret")
	watched := output(t, watch)
	if got := watched(); got != "reset" {
		t.Fatalf("raftd watch has printed %q", got)
	}

	writeTokens(t, rights, strings.Replace(shopRights, `"*"`, "", 1))
	m.signal(syscall.SIGHUP)

	last := watched()
	if watch.Wait() == nil {
		t.Errorf("raftd watch has ended without an error, after the line %q", last)
	}
	m.ask(403, "GET", "/v1/kv/billing/k", "", "Authorization", "Bearer s3cret")
	m.ask(200, "PUT", "/v1/kv/shop/k", "v", "Authorization", "Bearer s3cret")
}
