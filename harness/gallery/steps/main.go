// Command steps measures how soon a hunt finds bugs that sit between two messages, beside an earlier release. Run it
// in harness/gallery/steps:
//
//	go run . [flags] [ROW...]
//
// It appends each result to a file, and prints a table of that file. It does not repeat a hunt that the file has for the same program.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	newLab     = "new"
	oldLab     = "old"
	oldRelease = "7b0146f0"
)

var (
	seeds   = flag.Int("seeds", 3, "hunt with the seeds from 1 to this number")
	cpu     = flag.Duration("cpu", 100*time.Second, "limit for the CPU time of each hunt")
	labs    = flag.String("labs", "new,old", "new is this clone, and old the release "+oldRelease+"; empty prints only the table")
	mended  = flag.Bool("mended", true, "also hunt in the mended versions, with the new lab")
	check   = flag.Bool("check", false, "fail unless each new hunt finds its bug and names the step, or passes a mended version")
	shop    = flag.String("shop", "", "`folder` of the shop, which is no part of this project; without it, its rows are left out")
	network = flag.String("network", "default", "network for the builds of images, such as host")
	base    = flag.String("base", "debian:12-slim", "base `image` of apps; one with postgresql-15 and redis-server saves time")
	out     = flag.String("out", "../../../runs/steps", "`folder` for the hunts")
	file    = flag.String("results", "", "`file` of the results (default: results.jsonl in -out)")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	err := run(flag.Args())
	if err != nil {
		log.Fatal(err)
	}
}

func run(names []string) error {
	labNames := strings.FieldsFunc(*labs, func(c rune) bool { return c == ',' })
	switch {
	case *seeds < 1 || *cpu <= 0:
		return errors.New("-seeds and -cpu must be positive")
	case slices.ContainsFunc(labNames, func(name string) bool { return name != newLab && name != oldLab }):
		return errors.New("-labs must be new, old, new,old or empty")
	case *check && !slices.Contains(labNames, newLab):
		return errors.New("-check judges the new lab, so -labs must have it")
	case *file == "":
		*file = *out + "/results.jsonl"
	}

	chosen, err := choose(names, *shop != "")
	if err != nil {
		return err
	}
	recorded, err := readResults(*file)
	if err != nil {
		return err
	}

	err = huntAll(chosen, labNames, &recorded)
	fmt.Print(recorded.table(*seeds, *shop != ""))
	if err != nil || !*check {
		return err
	}
	return recorded.judge(chosen, *seeds, *mended)
}

// huntAll hunts with the first seed in all rows, and then with the second, so that a table is useful early.
func huntAll(chosen []row, labNames []string, recorded *results) error {
	w, err := newWorkshop()
	if err != nil {
		return err
	}
	defer os.RemoveAll(w.dir)

	var built []lab
	for _, name := range labNames {
		l, err := w.buildLab(name)
		if err != nil {
			return fmt.Errorf("build the %s lab: %w", name, err)
		}
		built = append(built, l)
	}

	var hunts []hunt
	for seed := 1; seed <= *seeds; seed++ {
		for _, l := range built {
			for _, r := range chosen {
				hunts = append(hunts, hunt{lab: l, system: r.broken, seed: seed, limit: *cpu, bug: &r})
			}
			for _, r := range chosen {
				if *mended && l.Name == newLab && r.mended != "" {
					hunts = append(hunts, hunt{lab: l, system: r.mended, seed: seed, limit: *cpu})
				}
			}
		}
	}

	for _, h := range hunts {
		if recorded.has(h) {
			continue
		}
		result, err := h.run(w)
		if err == nil {
			err = recorded.add(*file, result)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", h, err)
		}
		log.Printf("%s: %s", h, result)
	}
	return nil
}
