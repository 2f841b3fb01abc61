// Package setting reads what a run adds to the start of its nodes: an alternative in x-raftlab, or a line `setting` of a schedule.
//
//	SYNC=always --batch-size 10
//
// As in a shell, the leading words of the form NAME=value are variables, and the others are arguments. There are no quotes.
package setting

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	variable = regexp.MustCompile(`^[A-Za-z_]\w*=`)
	argument = regexp.MustCompile(`^-|^[A-Za-z_][\w.-]*=`) // such as --fast, or log-size=10, which no shell takes for a variable
)

// Parse returns a setting with single spaces between its words.
func Parse(text string) (string, error) {
	words := strings.Fields(text)
	_, arguments := Split(text)
	switch {
	case len(words) == 0:
		return "", errors.New("a setting needs a variable such as SYNC=always, or an argument such as --batch-size=10")
	case strings.ContainsAny(text, `#"'`):
		return "", fmt.Errorf("the setting %q cannot contain a quote or #; spaces separate its words", text)
	case len(arguments) > 0 && !argument.MatchString(arguments[0]):
		return "", fmt.Errorf("%q is neither a variable such as SYNC=always nor an argument such as --batch-size=10; "+
			"in a YAML list, quote any setting that contains a comma", arguments[0])
	}
	return strings.Join(words, " "), nil
}

// IsVariable reports whether a word has the form NAME=value.
func IsVariable(word string) bool { return variable.MatchString(word) }

// Split returns the variables of the settings, each as NAME=value, and their arguments. Of two values for a variable, the later one stays.
func Split(settings ...string) (variables, arguments []string) {
	for _, text := range settings {
		words := strings.Fields(text)
		for len(words) > 0 && variable.MatchString(words[0]) {
			variables = Replace(variables, words[0])
			words = words[1:]
		}
		arguments = append(arguments, words...)
	}
	return variables, arguments
}

// Replace adds variables to an environment, and removes their earlier values.
func Replace(environment []string, variables ...string) []string {
	for _, pair := range variables {
		environment = append(Without(environment, pair), pair)
	}
	return environment
}

// Without removes from an environment the names of some variables, each given as NAME=value.
func Without(environment []string, variables ...string) []string {
	for _, pair := range variables {
		name, _, _ := strings.Cut(pair, "=")
		environment = slices.DeleteFunc(environment, func(earlier string) bool { return strings.HasPrefix(earlier, name+"=") })
	}
	return environment
}

// Contradicted returns the name of a variable that has two different values, or an empty string.
func Contradicted(variables []string) string {
	values := map[string]string{}
	for _, pair := range variables {
		name, value, _ := strings.Cut(pair, "=")
		earlier, set := values[name]
		if set && earlier != value {
			return name
		}
		values[name] = value
	}
	return ""
}
