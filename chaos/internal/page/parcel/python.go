package parcel

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// importStatement matches the dots, the module and the names of https://docs.python.org/3/reference/simple_stmts.html#import.
var importStatement = regexp.MustCompile(`(?m)^[ \t]*(?:from +(\.*)([\w.]*) +)?import +(?:\(([^)]*)|([^#;\n]*))`)

// addImports adds the modules that a client in Python imports from its own folder.
func (s *Sources) addImports(path string) {
	seen := map[string]bool{}
	for queue := []string{path}; len(queue) > 0; queue = queue[1:] {
		if filepath.Ext(queue[0]) == ".py" && !seen[queue[0]] {
			seen[queue[0]] = true
			s.add(queue[0], input)
			queue = append(queue, importsOf(queue[0], filepath.Dir(path))...)
		}
	}
}

// importsOf returns the files in which Python looks for the imports of a file. Most of them do not exist.
func importsOf(path, top string) (files []string) {
	text, _ := os.ReadFile(path)
	for _, match := range importStatement.FindAllStringSubmatch(string(text), -1) {
		dots, module, names := match[1], match[2], match[3]+match[4]
		for name := range strings.SplitSeq(names, ",") {
			name, _, _ = strings.Cut(strings.TrimSpace(name), " as ")
			dir := top
			if dots != "" {
				dir = filepath.Join(path, strings.Repeat("../", len(dots)))
			}

			for part := range strings.FieldsFuncSeq(module+"."+name, func(r rune) bool { return r == '.' }) {
				dir = filepath.Join(dir, part)
				files = append(files, dir+".py", filepath.Join(dir, "__init__.py"))
			}
		}
	}
	return files
}
