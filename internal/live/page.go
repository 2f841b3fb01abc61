package live

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
)

var (
	//go:embed live.html
	pageHTML string
	//go:embed live.css
	pageCSS string
	//go:embed live.js
	pageJS string

	page = template.Must(template.New("live").Parse(pageHTML))
)

// Policy is the Content-Security-Policy of the page. Policy allows the page's own script and style, and requests to the page's
// own server.
var Policy = fmt.Sprintf("default-src 'none'; style-src 'sha256-%s'; script-src 'sha256-%s'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
	digest(pageCSS), digest(pageJS))

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Options has the settings that differ between the page of a node and the page of raftlab.
type Options struct {
	Title  string
	Events string // path of the event stream
	Keys   string // path prefix of all keys, such as /v1/kv/
	Curl   string // first words of each curl command, such as "curl -fsS"
	URL    string // URL of the node in the curl commands; empty if the user can choose a node
	Faults string // path for injecting faults; empty on a node
	Back   string // link to the list of runs; may be empty
	// Static is HTML below the live part. It is visible even without JavaScript.
	Static template.HTML
}

// Page returns the HTML page. The page contains its script and style, so a browser loads no other files.
func Page(o Options) ([]byte, error) {
	var b bytes.Buffer
	err := page.Execute(&b, struct {
		Options
		CSS template.CSS
		JS  template.JS
	}{o, template.CSS(pageCSS), template.JS(pageJS)})
	return b.Bytes(), err
}
