//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestExecuteAnswersEachRequestAndKillsItsProgramInTheEnd(t *testing.T) {
	stdin, ask := io.Pipe()
	answers, stdout := io.Pipe()
	go func() { stdout.CloseWithError(runExecute(stdin, stdout)) }()
	lines := bufio.NewScanner(answers)
	lines.Scan() // ready
	for request, want := range map[string]string{
		`{"args": ["sh", "-c", "echo $ID; echo no >&2; exit 3"], "env": ["ID=7"]}`: `{"exit":3,"stdout":"7\n","stderr":"no\n"}`,
		`{"args": ["/no/such/program"]}`:                                           `{"exit":127,`,
	} {
		fmt.Fprintln(ask, request)
		if !lines.Scan() || !strings.HasPrefix(lines.Text(), want) {
			t.Errorf("%s gives %s, want %s", request, lines.Text(), want)
		}
	}
	fmt.Fprintln(ask, `{"args": ["sh", "-c", "sleep 3600; true"]}`)
	ask.Close()
	if !lines.Scan() || strings.Contains(lines.Text(), `"exit":0`) {
		t.Errorf("after the end of stdin, the answer is %q", lines.Text())
	}
}
