package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"raftlab/internal/plaintext"
)

// readToken returns the token from --token, --token-file or RAFTD_TOKEN, or an empty string.
func readToken(token, file string) (string, error) {
	switch {
	case token != "" && file != "":
		return "", errors.New("--token and --token-file exclude each other")
	case file != "":
		return readTokenFile("--token-file", file)
	}
	return checkToken(cmp.Or(token, os.Getenv(tokenVariable)))
}

// readTokenFile returns an empty token if the flag names no file.
func readTokenFile(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := plaintext.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	token, err := checkToken(strings.TrimSpace(text))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", flag, err)
	case token == "":
		return "", fmt.Errorf("%s %s is empty", flag, file)
	}
	return token, nil
}

func checkToken(token string) (string, error) {
	if strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return "", errors.New("the token must consist of visible ASCII characters without spaces, because an HTTP header carries the token")
	}
	return token, nil
}

// tokenSource names the place from which readToken takes the token.
func tokenSource(token, file string) string {
	switch {
	case file != "":
		return "--token-file"
	case token != "":
		return "--token"
	}
	return "the variable " + tokenVariable
}

// lesserTokens reads the tokens with fewer rights. The token with all rights has come from `source`.
func (o *options) lesserTokens(source string) error {
	const same = "%s and %s have the same token, but need different tokens, because they give different rights"
	var errApp, errRead error
	o.appToken, errApp = readTokenFile("--app-token-file", o.appTokenFile)
	o.readToken, errRead = readTokenFile("--read-token-file", o.readTokenFile)
	switch {
	case errApp != nil || errRead != nil:
		return cmp.Or(errApp, errRead)
	case o.token == "" && o.appToken+o.readToken != "":
		return errors.New("--app-token-file and --read-token-file need --token-file, because without it every caller has all rights")
	case o.appToken != "" && o.appToken == o.token:
		return fmt.Errorf(same, source, "--app-token-file")
	case o.readToken != "" && o.readToken == o.token:
		return fmt.Errorf(same, source, "--read-token-file")
	case o.readToken != "" && o.readToken == o.appToken:
		return fmt.Errorf(same, "--app-token-file", "--read-token-file")
	}
	return nil
}
