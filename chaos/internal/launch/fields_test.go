package launch

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"raftlab/internal/testenv"
)

// samples has two values for each type of flags. Neither is a default.
var samples = map[string][2]string{
	"string": {"a", "b"}, "int": {"7", "8"}, "float64": {"7", "8"}, "port": {"7", "8"}, "duration": {"7s", "8s"}, "size": {"7KiB", "8KiB"},
	"bool": {"true", "false"},
}

// asked is the part of the flags that reaches a plan.
type asked struct {
	Request
	nodes string
}

// askedWith returns what `raftlab run` asks for with these fields and arguments.
func askedWith(t *testing.T, fields map[string]string, args ...string) (asked, error) {
	f := NewFlags()
	if err := f.Set.Parse(args); err != nil {
		t.Fatal(err)
	}
	all, err := f.over(fields)
	all.Declared, all.Typed = "", "" // they only tell a replay where the settings came from
	return asked{all.Request, all.nodes}, err
}

func TestEachFieldTakesEffectOrIsRefusedAndTheCommandLineWins(t *testing.T) {
	NewFlags().Set.VisitAll(func(flag *pflag.Flag) {
		name, values := flag.Name, samples[flag.Value.Type()]
		if name == "node-env" { // other variables add up
			values = [2]string{"V=a", "V=b"}
		}
		if _, err := OpenFolder(writeFolder(t, "  client: c\n  variants: {v: {"+name+": "+values[0]+"}}")); err != nil {
			return
		}
		effect := false
		for _, command := range [][]string{nil, {"--backend=virtual"}, {"--faults=crash"}} {
			without, _ := askedWith(t, map[string]string{}, command...)
			with, refused := askedWith(t, map[string]string{name: values[0]}, command...)
			effect = effect || !reflect.DeepEqual(with, without) || refused != nil && strings.Contains(refused.Error(), "field "+name)
			command = append(command, "--"+name+"="+values[1])
			without, _ = askedWith(t, map[string]string{}, command...)
			if with, refused = askedWith(t, map[string]string{name: values[0]}, command...); refused == nil && !reflect.DeepEqual(with, without) {
				t.Errorf("the field %s changes the run of %q", name, command)
			}
		}
		if !effect {
			t.Errorf("the field %s is accepted, but changes no run; honour it, or add it to xraftlab.CommandOnly", name)
		}
	})
}

func TestAScheduleOnTheCommandLineWinsOverTheFieldsThatDescribeOne(t *testing.T) {
	testenv.Long(t)
	dir := writeFolder(t, described+"\n  faults: crash\n  for: 20s\n  seed: 7")
	file := filepath.Join(dir, "mine.txt")
	if err := os.WriteFile(file, []byte("seed 3\nat 1s pause one for 1s\nend 3s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"":                            "composed, seed 7, crash",
		"no-faults":                   "no-faults, seed 7, ",
		"--faults pause":              "composed, seed 7, pause",
		"--schedule " + file:          "schedule, seed 3, pause",
		"--seed 7 --schedule " + file: "schedule, seed 7, pause",
	} {
		words := strings.Fields(args + " --system " + dir)
		for range 2 { // the second time with the command that repeats the run
			f := NewFlags()
			if err := f.Set.Parse(words); err != nil {
				t.Fatal(err)
			}
			f.Scenario = f.Set.Arg(0)
			p, err := f.Plan()
			if err != nil {
				t.Fatalf("%q: %v", words, err)
			}
			got := fmt.Sprintf("%s, seed %d, ", p.Scenario, p.Schedule.Seed)
			if len(p.Schedule.Events) > 0 {
				got += string(p.Schedule.Events[0].Fault.Kind)
			}
			if got != want {
				t.Errorf("%q runs %q, want %q", words, got, want)
			}
			words = p.Invocation().words()[1:]
		}
	}
}

// fill gives each exported field of the file a value that is not zero.
func fill(v reflect.Value) {
	switch {
	case !v.CanSet(), v.Kind() == reflect.Map: // Request.Texts takes another way
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case v.Kind() == reflect.String:
		v.SetString("a")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(7).Convert(v.Type()))
	}
}

func TestEachFieldOfARequestReachesTheRunOfAHunt(t *testing.T) {
	var sent, received Request
	fill(reflect.ValueOf(&sent).Elem())
	text, err := json.Marshal(sent)
	if err == nil {
		err = json.Unmarshal(text, &received)
	}
	if err != nil || !reflect.DeepEqual(received, sent) {
		t.Errorf("%v: the run gets\n%+v, want\n%+v", err, received, sent)
	}
}

func TestARunningProjectTakesThePlaceOfTheFilesOfAFolder(t *testing.T) {
	got, err := askedWith(t, map[string]string{"compose": "compose.yaml", "profile": "five", "client": "c"}, "--project=mine")
	if err != nil || got.Project != "mine" || got.Compose != "" || got.Profile != "" || got.Client != "c" {
		t.Errorf("got %+v and the error %v", got, err)
	}
}
