package document

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"html/template"
	"strings"

	"raftlab/chaos/internal/judge/verdict"
)

//go:embed style.css
var styleSheet string

// Style returns the style sheet of all pages of the lab.
func Style() template.CSS { return template.CSS(styleSheet) }

// Digest returns the hash of a style or script for a Content-Security-Policy.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Mark returns a symbol for a verdict, so that readers do not depend on the colour.
func Mark(v verdict.Verdict) string {
	switch v {
	case verdict.Pass:
		return "✓"
	case verdict.Fail:
		return "✕"
	case verdict.Nothing:
		return "–"
	}
	return "?"
}

// Lower returns the CSS class for a verdict.
func Lower(v verdict.Verdict) string { return strings.ToLower(string(v)) }
