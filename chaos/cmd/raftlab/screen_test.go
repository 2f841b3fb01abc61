package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestNoEscapeCodeOfAFileOrAnArgumentReachesTheTerminal(t *testing.T) {
	const code = "\x1b]0;title\a\u009b"
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	unknown := file("unknown.jsonl", `{"process":0,"type":"invoke","f":"a\u001b]0;title\u0007","value":1}`)
	named := file(code+".edn", `{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1}
		{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value "`+code+`"}`)
	for _, args := range [][]string{{"check", unknown}, {"check", named, "--json"}, {"report", named}, {"export", named, "--edn"}} {
		var said strings.Builder
		run(args, &said, &said)
		if strings.ContainsAny(said.String(), "\x1b\a\u009b") || !strings.Contains(said.String(), "title") {
			t.Errorf("%q prints %q, want the escape code as text", args, said.String())
		}
	}
}

func TestNoCommandHoldsTheRawOutputs(t *testing.T) {
	files, _ := filepath.Glob("../../internal/commands/*/*.go") // the pattern is valid
	if len(files) == 0 {
		t.Fatal("the commands have moved")
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		raw := regexp.MustCompile(`os\.Std(out|err)|fmt\.Print`).Find(text)
		if raw != nil && !strings.HasSuffix(name, "console/console.go") && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s uses %s; use the writer of the command, or console.Stderr, because these keep escape codes from the terminal", name, raw)
		}
	}
}
