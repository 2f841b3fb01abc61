// Package openapitest holds the replies of raftd to its OpenAPI description.
//
// It is stricter than a client: the description lets later releases add fields, but here a field or a header that it lacks is an error.
package openapitest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// Description is an OpenAPI 3.1 document. It is safe for concurrent use.
type Description struct {
	Paths      map[string]map[string]Operation // by path and by method, in lower case
	Components struct {
		Parameters map[string]Parameter
		Headers    map[string]struct{ Required bool }
		Responses  map[string]Response
		Schemas    map[string]Schema
	}

	mu       sync.Mutex
	compiler *jsonschema.Compiler
}

// Operation is one method of a path.
type Operation struct {
	Security    []any // empty, and not nil, if the operation needs no token
	Parameters  []Parameter
	RequestBody struct {
		Content map[string]struct{ Schema Schema }
	}
	Responses map[string]Response // by status code, or "default"
}

// Parameter is a parameter of a request, or a reference to one.
type Parameter struct {
	Ref      string `json:"$ref"`
	Name, In string
	Schema   Schema
}

// Response is a response, or a reference to one.
type Response struct {
	Ref     string         `json:"$ref"`
	Headers map[string]any // references to the headers of the same name
	Content map[string]struct{ Schema Schema }
}

// Schema has the parts of a JSON Schema that tests compare with the source.
type Schema struct {
	Ref        string `json:"$ref"`
	Type       any    // a string, or a list of them
	Default    any
	Items      *Schema
	AllOf      []Schema
	Properties map[string]Schema
	Enum       []string
}

// resource names the description for the compiler. It must not be a path: if the working directory has a space, the compiler takes a
// reference for another URL, and follows it to the file on disk, whose schemas allow any field.
const resource = "raftd:///openapi.json"

// Parse reads a description in JSON.
func Parse(text []byte) (*Description, error) {
	d := &Description{compiler: jsonschema.NewCompiler()}
	err := json.Unmarshal(text, d)
	if err != nil {
		return nil, err
	}

	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	forbidOtherFields(document)
	return d, d.compiler.AddResource(resource, document)
}

// forbidOtherFields closes each schema where it is used. Closing it where it is defined would keep allOf from extending it.
func forbidOtherFields(node any) {
	switch node := node.(type) {
	case []any:
		for _, element := range node {
			forbidOtherFields(element)
		}
	case map[string]any:
		for name, child := range node {
			forbidOtherFields(child)
			schema, _ := child.(map[string]any)
			allowsAnyValue := len(schema) == 0
			if (name == "schema" || name == "items") && !allowsAnyValue {
				schema["unevaluatedProperties"] = false
			}
		}
	}
}

func nameIn(ref string) string { return ref[strings.LastIndex(ref, "/")+1:] }

// QueryParameters returns the query parameters of an operation, without references.
func (d *Description) QueryParameters(o Operation) (parameters []Parameter) {
	for _, p := range o.Parameters {
		if p.Ref != "" {
			p = d.Components.Parameters[nameIn(p.Ref)]
		}
		if p.In == "query" {
			p.Schema = d.Resolve(p.Schema)
			parameters = append(parameters, p)
		}
	}
	return parameters
}

// Resolve follows the reference of a schema, if it has one.
func (d *Description) Resolve(s Schema) Schema {
	if s.Ref == "" {
		return s
	}
	return d.Components.Schemas[nameIn(s.Ref)]
}

// ErrorCodes returns the error codes that some operation has for a status, which may be "default".
func (d *Description) ErrorCodes(status string) (codes []string) {
	for _, operations := range d.Paths {
		for _, o := range operations {
			for _, part := range d.Components.Responses[nameIn(o.Responses[status].Ref)].Content["application/json"].Schema.AllOf {
				codes = append(codes, part.Properties["error"].Enum...)
			}
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// findPath returns the path of the description that a request matches, or an empty string. Only the parameter of /{key} has no slashes.
func (d *Description) findPath(r *http.Request) (found string) {
	if d.Paths[r.URL.Path] != nil {
		return r.URL.Path
	}
	for path := range d.Paths {
		start, _, hasParameter := strings.Cut(path, "{")
		if hasParameter && strings.HasPrefix(r.URL.Path, start) && len(path) > len(found) {
			found = path
		}
	}
	return found
}

// Check returns an error if the description rules out a reply. A nil body stands for one that is unknown. In a stream of JSON, the body is
// one line.
func (d *Description) Check(r *http.Request, status int, header http.Header, body []byte) error {
	path := d.findPath(r)
	method := strings.ToLower(r.Method)
	if r.Method == http.MethodHead {
		method = "get"
		body = nil
	}

	operation, isDescribed := d.Paths[path][method]
	lacksRoute := status == http.StatusMethodNotAllowed || status == http.StatusNotFound && bytes.Contains(body, []byte(`"not_found"`))
	if lacksRoute || !isDescribed && (status >= 400 || r.Method == http.MethodOptions) {
		return nil
	}

	code := fmt.Sprint(status)
	if _, listed := operation.Responses[code]; !listed {
		code = "default"
	}
	response, isListed := operation.Responses[code]
	if !isListed {
		return fmt.Errorf("%s %s: the status %d is not described: %.200s", r.Method, path, status, body)
	}
	pointer := "#/paths/" + escaped(path) + "/" + method + "/responses/" + code
	if response.Ref != "" {
		pointer = response.Ref
		response = d.Components.Responses[nameIn(pointer)]
	}

	err := cmp.Or(d.checkHeaders(response, header), d.checkBody(response, pointer, header.Get("Content-Type"), body))
	if err != nil {
		return fmt.Errorf("%s %s, status %d: %w", r.Method, path, status, err)
	}
	return nil
}

// escaped returns a name as a part of a JSON pointer in a URL.
var escaped = strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace

// ownHeader matches the headers on which clients of raftd act.
var ownHeader = regexp.MustCompile(`^(Raft-.*|Idempotent-.*|Etag|Location|Retry-After|X-Request-Id)$`)

func (d *Description) checkHeaders(response Response, header http.Header) error {
	undescribed := header.Clone()
	for name := range response.Headers {
		if d.Components.Headers[name].Required && header.Get(name) == "" {
			return fmt.Errorf("the header %s is missing", name)
		}
		undescribed.Del(name)
	}

	for _, name := range slices.Sorted(maps.Keys(undescribed)) {
		if ownHeader.MatchString(name) {
			return fmt.Errorf("the header %s is not described", name)
		}
	}
	return nil
}

func (d *Description) checkBody(response Response, pointer, contentType string, body []byte) error {
	mediaType, _, _ := mime.ParseMediaType(contentType) // an invalid one is not described
	_, isDescribed := response.Content[mediaType]
	switch {
	case len(response.Content) == 0 && len(body) == 0:
		return nil
	case !isDescribed:
		return fmt.Errorf("the content type %q is not described", contentType)
	case body == nil || !strings.HasSuffix(mediaType, "json"):
		return nil
	}

	d.mu.Lock()
	schema, err := d.compiler.Compile(resource + pointer + "/content/" + escaped(mediaType) + "/schema") // the compiler has a cache
	d.mu.Unlock()
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(body))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}
