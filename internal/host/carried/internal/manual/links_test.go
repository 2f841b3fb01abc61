package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	repository = os.DirFS("../../../../..")

	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan  = regexp.MustCompile("`[^`\n]*`")
	heading   = regexp.MustCompile(`(?m)^#+ (.*)`)
	// localLink captures the file and the anchor. Either may be empty.
	localLink = regexp.MustCompile(`\]\(([^\s():#]*)(?:#([^\s()]*))?\)`)
	// GitHub drops the punctuation of a heading from its anchor.
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// readPages returns all pages without their blocks of code, by their paths.
func readPages(t *testing.T) map[string]string {
	t.Helper()
	pages := map[string]string{}

	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "runs"}, entry.Name()):
			return fs.SkipDir
		case path.Ext(name) != ".md":
			return nil
		}

		text, err := fs.ReadFile(repository, name)
		pages[name] = codeBlock.ReplaceAllString(string(text), "")
		return err
	})
	if err != nil || pages[firstPage] == "" {
		t.Fatalf("read %d pages, with the error %v", len(pages), err)
	}
	return pages
}

func anchorsOf(page string) (anchors []string) {
	for _, match := range heading.FindAllStringSubmatch(page, -1) {
		words := punctuation.ReplaceAllString(strings.ToLower(match[1]), "")
		anchors = append(anchors, strings.ReplaceAll(words, " ", "-"))
	}
	return anchors
}

func TestEachLinkReachesItsFileAndItsHeading(t *testing.T) {
	pages := readPages(t)
	for name, text := range pages {
		for _, match := range localLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(text, ""), -1) {
			target, anchor := name, match[2]
			if match[1] != "" {
				target = path.Join(path.Dir(name), match[1])
			}

			info, err := fs.Stat(repository, target)
			if err != nil {
				t.Errorf("%s has a broken link: %v", name, err)
				continue
			}
			if info.IsDir() {
				target = path.Join(target, firstPage)
			}
			if anchor != "" && !slices.Contains(anchorsOf(pages[target]), anchor) {
				t.Errorf("%s has a link to #%s, but %s has no such heading", name, anchor, target)
			}
		}
	}
}

func TestTheIndexHasEachPageOfTheManual(t *testing.T) {
	const folder = "harness/docs/"
	pages := readPages(t)

	for name := range pages {
		page, inManual := strings.CutPrefix(name, folder)
		if inManual && page != firstPage && !strings.Contains(pages[folder+firstPage], "]("+page+")") {
			t.Errorf("%s has no link to %s", folder+firstPage, page)
		}
	}
}
