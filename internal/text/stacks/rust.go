package stacks

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// rustFrame and rustPlace match the two lines of a frame. RUST_BACKTRACE=full adds the address.
	rustFrame = regexp.MustCompile(`^\s+\d+: +(?:0x\w+ - )?(\S.*)`)
	rustPlace = regexp.MustCompile(`^\s+at (.+?):(\d+)`)

	// rustDetail matches the hashes in a name, and its closures.
	rustDetail = regexp.MustCompile(`::h[0-9a-f]{16}$|\b\[[0-9a-f]{8,}\]|::\{\{closure\}\}|::\{(async_)?(closure|block|fn)#\d+\}`)
	// rustInherent matches the type of a method in the mangling v0, which the legacy one prints without brackets.
	rustInherent = regexp.MustCompile(`^<([\w:]+)>`)
	// rustCrate matches the beginning of each path.
	rustCrate = regexp.MustCompile(`(?:^|[^\w:])(\w+)::`)

	rustStandard = []string{"std", "core", "alloc", "__rustc", "hashbrown", "backtrace"}
	// rustDependency matches the folders of Cargo, and for a build without debug information the usual crates.
	rustDependency = regexp.MustCompile(`/registry/src/|/git/checkouts/|(^|/)vendor/|^<?(anyhow|bytes|futures\w*|prost|serde\w*|tokio\w*)::`)
)

// readRust reads a panic. Its message is in quotes before Rust 1.73, and since then in the next line (rust-lang/rust#112849).
func readRust(_ []string, line string, below []string) (e Exception, found bool) {
	isPanic := func(line string) bool { return strings.Contains(line, "panicked at ") }
	if !isPanic(line) {
		return e, false
	}
	if strings.HasSuffix(line, ":") && len(below) > 0 {
		e.Text = strings.TrimSpace(below[0])
	}

	stack := afterMessage(below, rustFrame.MatchString, isPanic)
	e.Frames = rustFrames(while(stack, isIndented))
	return e, true
}

// rustFrames leaves out the frames that handle a panic.
func rustFrames(lines []string) (frames []Frame) {
	for i, line := range lines {
		match := rustFrame.FindStringSubmatch(line)
		if match == nil {
			continue
		}

		name := rustName(match[1])
		if strings.HasSuffix(name, "rust_begin_unwind") {
			frames = nil
		}
		if isOfRust(name) {
			continue
		}

		frame := Frame{Function: name, Dependency: rustDependency.MatchString(name)}
		place := rustPlace.FindStringSubmatch(lines[min(i+1, len(lines)-1)])
		if place != nil {
			frame.Line = lineOf(place[1], place[2])
			frame.Dependency = frame.Dependency || rustDependency.MatchString(place[1])
		}
		frames = append(frames, frame)
	}
	return frames
}

// rustName returns the same name for each form of a backtrace, and for each instance of a generic function.
func rustName(printed string) string {
	name := withoutArguments(rustDetail.ReplaceAllString(printed, ""), rustCall)
	return rustInherent.ReplaceAllString(name, "$1")
}

// isOfRust reports whether a function names only crates of the standard library. So <u64 as core::ops::Sub>::sub does, but neither a
// program's trait for a Vec, nor a standard trait for a program's type.
func isOfRust(name string) bool {
	isOther := func(crate []string) bool { return !slices.Contains(rustStandard, crate[1]) }
	return !slices.ContainsFunc(rustCrate.FindAllStringSubmatch(withoutArguments(name, rustType), -1), isOther)
}

// These match the beginning of the generic arguments of a function, and of a type. Their group is what goes with the arguments.
var (
	rustCall = regexp.MustCompile(`(::<)(?:[^i]|i[^m]|im[^p])`) // ::<impl Trait for Type> is a part of the path
	rustType = regexp.MustCompile(`\w(<)`)
)

// withoutArguments removes each list of generic arguments that begins with a match.
func withoutArguments(name string, opening *regexp.Regexp) string {
	match := opening.FindStringSubmatchIndex(name)
	if match == nil {
		return name
	}

	end := match[3]
	for depth := 1; depth > 0 && end < len(name); end++ {
		switch {
		case name[end] == '<':
			depth++
		case name[end] == '>' && name[end-1] != '-':
			depth--
		}
	}
	return name[:match[2]] + withoutArguments(name[end:], opening)
}
