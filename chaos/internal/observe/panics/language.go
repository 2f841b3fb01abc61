package panics

import (
	"regexp"
	"strings"
)

// OfLanguage matches the messages that are the same for many bugs, because a language or its library writes them. Only the function tells
// these bugs apart. A message may have lost its punctuation: a space stands for anything between two words.
var OfLanguage = regexp.MustCompile(strings.ReplaceAll(strings.Join([]string{
	// Go: runtime/error.go, and the calls of panic and fatal in its packages.
	`runtime error|fatal error|interface conversion|in nil map|(closed|nil) channel|DATA RACE`,
	`panic (sync|reflect|bytes|strings|slices|invalid argument to) |panic (assertion failed|unreachable)\W*$`,
	// Java and Python: the exceptions that a wrong statement raises, and each one without a message.
	`(NullPointer|OutOfBounds|ClassCast|Arithmetic|NoSuchElement|ConcurrentModification|NegativeArraySize|NumberFormat)Exception`,
	`\b(Attribute|Key|Index|Name|Type|UnboundLocal|ZeroDivision|Recursion|StackOverflow)Error|\w(Error|Exception)\W*$`,
	`invalid literal for|values to unpack|changed size during|StopIteration`,
	// Rust: the panics of core.
	`called (Option|Result) unwrap|index out of bounds|out of range for slice|with overflow|divide by zero|entered unreachable code`,
	`assertion left right failed|already (mutably )?borrowed|no entry found for key|explicit panic|not (yet )?implemented`,
	// C and C++.
	`SUMMARY \w+Sanitizer`,
}, "|"), " ", `\W+`))
