package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/node/openapitest"
)

// Common generators of clients send each default of the description with every request.

// sampleQueries has a valid value for each query parameter that is no boolean and has no default.
var sampleQueries = map[string]string{
	"prefix": "k", "after": "a", "delimiter": "/", "key": "k", "at": "1", "min_index": "1", "ttl": "1h", "cursor": "c1-1", "to": "1",
}

// sampleBodies has valid bodies for each operation that takes JSON. Between them, they have every kind of object of its schema.
var sampleBodies = map[string][]string{
	"POST " + batchPath: {`{"puts":[{"key":"k","base64":"MQ=="}]}`},
	"POST " + txnPath: {
		`{"then":[{"get":"k"}]}`, `{"then":[{"put":"k","value":"1"}]}`, `{"then":[{"put":"k","base64":"MQ=="}]}`, `{"then":[{"delete":"other"}]}`,
		`{"then":[{"add":"n"}]}`, `{"then":[{"renew":"k"}]}`, `{"then":[{"delete_prefix":"other"}]}`,
		`{"if":[{"key":"k","absent":true}],"then":[{"get":"k"}],"else":[{"get":"k"}]}`,
	},
}

// sampleQueriesOf returns the empty query, and one with each parameter of an operation.
func sampleQueriesOf(t *testing.T, parameters []openapitest.Parameter) []url.Values {
	queries := []url.Values{{}}
	for _, p := range parameters {
		value, known := sampleQueries[p.Name]
		switch {
		case p.Schema.Type == "boolean":
			value = "true"
		case p.Schema.Default != nil:
			continue
		case !known:
			t.Fatalf("add the parameter %s to sampleQueries", p.Name)
		}
		queries = append(queries, url.Values{p.Name: {value}})
	}
	return queries
}

func queryWithDefaults(query url.Values, parameters []openapitest.Parameter) url.Values {
	filled := maps.Clone(query)
	for _, p := range parameters {
		if p.Schema.Default != nil {
			filled.Set(p.Name, fmt.Sprint(p.Schema.Default))
		}
	}
	return filled
}

func bodyWithDefaults(body string, schema openapitest.Schema) string {
	var document any
	if json.Unmarshal([]byte(body), &document) != nil {
		return body
	}
	fillDefaults(document, schema)
	return string(jsonLine(document))
}

func fillDefaults(document any, schema openapitest.Schema) {
	schema = described().Resolve(schema)
	switch document := document.(type) {
	case []any:
		for _, element := range document {
			fillDefaults(element, *schema.Items)
		}
	case map[string]any:
		for name, property := range schema.Properties {
			fallback := described().Resolve(property).Default
			if value, isGiven := document[name]; isGiven {
				fillDefaults(value, property)
			} else if fallback != nil {
				document[name] = fallback
			}
		}
	}
}

// outcomeOf returns the status and the error code of a request, without waiting for the end of a stream.
func outcomeOf(t *testing.T, m *member, method, target, body string) string {
	do(t, m, "PUT", "/k", "1").want(t, 200)
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+m.address+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := clientOf(t).Do(request)
	if err != nil {
		t.Fatalf("%s %s: %v", method, target, err)
	}
	defer response.Body.Close()

	var failure failureReply
	if response.StatusCode >= 400 {
		_ = json.NewDecoder(response.Body).Decode(&failure) // the probes reply in plain text
	}
	return fmt.Sprint(response.StatusCode, " ", failure.Error)
}

func TestSendingTheDefaultsOfTheDescriptionEqualsOmittingThem(t *testing.T) {
	m := startOne(t, nil)
	succeeded := 0
	for _, route := range m.server.routeNames {
		method, path, _ := strings.Cut(route, " ")
		operation := described().Paths[path][strings.ToLower(method)]
		parameters := described().QueryParameters(operation)
		schema := operation.RequestBody.Content[typeJSON].Schema
		target := strings.NewReplacer("{key}", "k", "{address}", "no-port").Replace(path) + "?"

		bodies := sampleBodies[route]
		switch {
		case bodies == nil && schema.Ref != "":
			t.Fatalf("add %s to sampleBodies", route)
		case bodies == nil && operation.RequestBody.Content != nil:
			bodies = []string{"value"}
		case bodies == nil:
			bodies = []string{""}
		}

		for _, query := range sampleQueriesOf(t, parameters) {
			for _, body := range bodies {
				filledTarget, filledBody := target+queryWithDefaults(query, parameters).Encode(), bodyWithDefaults(body, schema)
				if filledTarget == target+query.Encode() && filledBody == body {
					continue
				}

				want := outcomeOf(t, m, method, target+query.Encode(), body)
				got := outcomeOf(t, m, method, filledTarget, filledBody)
				if got != want {
					t.Errorf("%s %s %s gets %s, and without the defaults %s", method, filledTarget, filledBody, got, want)
				}
				if want == "200 " {
					succeeded++
				}
			}
		}
	}

	if succeeded < 50 {
		t.Errorf("only %d of the generated requests are valid", succeeded)
	}
}

func TestTheDefaultsOfTheDescriptionAreThoseOfTheServer(t *testing.T) {
	omitted, _ := parseParameters(&http.Request{URL: &url.URL{}})
	omitted.timeout = timeoutDefault // TestMain has raised it
	for path, operations := range described().Paths {
		for _, operation := range operations {
			parameters := described().QueryParameters(operation)
			query := queryWithDefaults(url.Values{}, parameters)
			if len(query) == 0 {
				continue
			}
			sent, f := parseParameters(&http.Request{URL: &url.URL{RawQuery: query.Encode()}}, slices.Collect(maps.Keys(query))...)
			if f != nil || sent != omitted {
				t.Errorf("%s?%s means %+v with the failure %v, want %+v", path, query.Encode(), sent, f, omitted)
			}
		}
	}
}

func TestAWrongMethodIsToldARightOne(t *testing.T) {
	m := startOne(t, nil)
	for path, operations := range described().Paths {
		target := strings.NewReplacer("{key}", "k", "{address}", "no-port").Replace(path)
		for _, wrong := range []string{"GET", "PUT", "POST", "DELETE", "PATCH"} {
			if _, isRight := operations[strings.ToLower(wrong)]; isRight || isNodeStream(path) {
				continue
			}

			var failure failureReply
			decode(t, do(t, m, wrong, target, "").want(t, 405), &failure)
			namesRight := slices.ContainsFunc(slices.Collect(maps.Keys(operations)), func(right string) bool {
				return strings.Contains(failure.Message, strings.ToUpper(right))
			})
			advisesKey := strings.Count(path, "/") > 1 && strings.Contains(failure.Message, keysPrefix)
			if !namesRight || advisesKey {
				t.Errorf("%s %s is told: %s", wrong, target, failure.Message)
			}
		}
	}
}
