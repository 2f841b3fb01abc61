// Command manual copies README.md of the working directory into a directory such as /usr/share/doc/raftlab, with the pages, pictures and
// examples that its links reach. A link to other source code becomes text, so each link of the copy works.
package main

import (
	"log"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	firstPage = "README.md"
	sizeMax   = 100 << 10 // of a file that is no page and no picture, in bytes
)

// link captures the text, the file and the anchor of a link to another file.
var link = regexp.MustCompile(`\[([^\[\]]*)\]\(([^\s():#]+)(#[^\s()]*)?\)`)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: manual DIRECTORY")
	}
	if err := write(".", os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func write(source, to string) error {
	seen := map[string]bool{}
	for todo := []string{firstPage}; len(todo) > 0; todo = todo[1:] {
		name := todo[0]
		if seen[name] {
			continue
		}
		seen[name] = true
		content, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return err
		}
		if path.Ext(name) == ".md" {
			text, linked := relink(source, path.Dir(name), string(content))
			content, todo = []byte(text), append(todo, linked...)
		}
		if err := os.MkdirAll(filepath.Join(to, path.Dir(name)), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// relink returns the text of a page in dir as it is installed, and the files that its links need.
func relink(source, dir, page string) (_ string, linked []string) {
	return link.ReplaceAllStringFunc(page, func(whole string) string {
		parts := link.FindStringSubmatch(whole)
		text, file, anchor := parts[1], parts[2], parts[3]
		if _, err := os.Stat(filepath.Join(source, dir, file, firstPage)); err == nil {
			file = path.Join(file, firstPage)
		}
		name := path.Join(dir, file)
		switch info, err := os.Stat(filepath.Join(source, name)); {
		case err != nil: // code, such as handlers[i](request)
			return whole
		case installed(name, info):
			linked = append(linked, name)
			return "[" + text + "](" + file + anchor + ")"
		case strings.HasSuffix("/"+name, "/"+strings.Trim(text, "`/")):
			return "`" + name + "`"
		}
		return text + " (`" + name + "` in the source)"
	}), linked
}

func installed(name string, info os.FileInfo) bool {
	switch ext := path.Ext(name); {
	case info.IsDir() || strings.HasPrefix(name, "."): // for contributors, or outside of the source
		return false
	case ext == ".go":
		return strings.HasPrefix(name, "harness/examples/")
	default:
		return ext == ".md" || ext == ".png" || info.Size() <= sizeMax
	}
}
