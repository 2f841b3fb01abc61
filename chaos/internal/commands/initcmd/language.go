package initcmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/harness/starter"
	"raftlab/internal/compose/folder"
	"raftlab/internal/text/mask"
)

// This file is init --language for a store that has outgrown the field http or grpc.

// templates has the client for HTTP in harness/examples/clients, by its language.
var templates = map[string]string{"python": "client.py", "go": "go/client.go"}

func templatePath(f *folder.Folder, language string) string {
	return filepath.Join(f.Dir, starter.Program+filepath.Ext(templates[language]))
}

func hasTemplate(f *folder.Folder, language string) bool {
	_, err := os.Stat(templatePath(f, language))
	return err == nil
}

// switchToClient writes a client with the requests of the field http, and makes the section use it.
func switchToClient(stdout io.Writer, f *folder.Folder, language string) error {
	example := templates[language]
	fill := func(template []byte) []byte { return withRequests(f.HTTP, template) }
	if f.HTTP.IsGRPC() {
		example = libraryTemplate(example)
		fill = func(template []byte) []byte { return withExamplesFor("grpc", template) }
	}
	client, err := writeClient(stdout, f.Dir, example, fill)
	if err != nil {
		return err
	}

	fields := map[string]string{"client": client}
	if f.HTTP.IsGRPC() {
		fields["functions"] = "get,put"
	}
	if language == "go" {
		var p starter.Proposal
		_ = p.Write(language) // the language is known
		fields["client"] = starter.Program
		fields["go-client"] = "./" + client
		fields["prepare"] = strings.TrimPrefix(f.Prepare+" && "+p.Prepare, " && ")
	}
	if err := folder.ReplaceHTTP(f.File(), fields); err != nil {
		return exit.Usage("--language: %w; delete the x-raftlab section and try again", err)
	}

	fmt.Fprintf(stdout, "changed client: %s replaces %s, which is now commented out\n", fields["client"], f.HTTP.Name)
	if f.HTTP.IsGRPC() {
		fmt.Fprintf(stdout, "edit    %s: %s\n", templatePath(f, language), libraryAdvice)
		return nil
	}
	fmt.Fprintf(stdout, "edit    %s: your requests and paths were copied; declare what the replies mean in the settings at the top\n",
		templatePath(f, language))
	for _, name := range []string{"headers", "token", "encoding", "register", "roles", "leader-id", "status-port", "add", "transfer"} {
		if _, isSet := f.HTTP.Fields[name]; isSet {
			fmt.Fprintf(stdout, "        %s was not copied; add it to the client yourself\n", name)
		}
	}
	return nil
}

// withRequests writes the requests and the paths of the field http into the settings of a template.
func withRequests(api *folder.API, template []byte) []byte {
	var statusFields []string
	for _, name := range []string{"role", "term", "commit", "applied", "hash", "snapshot", "last-index", "vote"} {
		if path := api.Text(name); path != "" {
			statusFields = append(statusFields, strings.ReplaceAll(name, "-", "_")+"="+path)
		}
	}

	// Each key has the name of a setting in Python and in Go.
	for names, value := range map[string]string{
		"GET|getRequest": api.Text("get"), "PUT|putRequest": api.Text("put"), "DELETE|deleteRequest": api.Text("delete"),
		"CAS|casRequest": api.Text("cas"), "STATUS|statusRequest": api.Text("status"), "VALUE_FIELD|valueField": api.Text("value"),
		"STATUS_FIELDS|statusFields": cmp.Or(strings.Join(statusFields, ", "), "role, term"),
	} {
		setting := regexp.MustCompile("(?m)^(\t?(?:" + names + ") += )(?:'[^']*'|`[^`]*`)")
		quoted := strconv.Quote(mask.Text(value)) // a string in Python too
		template = setting.ReplaceAll(template, []byte("${1}"+strings.ReplaceAll(quoted, "$", "$$")))
	}
	return template
}
