// Package putbatch has the bodies of POST /v1/batch, which carries several PUT /v1/kv/{key} in one request. node/API.md describes the same.
package putbatch

import "encoding/json/jsontext"

// Request is the body of the request.
type Request struct {
	Puts []Put `json:"puts"`
}

// Put has the parts of one PUT.
type Put struct {
	Key     string            `json:"key"`
	Query   string            `json:"query,omitempty"`
	Headers map[string]string `json:"headers,omitempty"`
	Value   []byte            `json:"base64"`
}

// Reply has a result for each Put, in their order.
type Reply struct {
	Results []Result `json:"results"`
}

// Result has the parts of the reply to one PUT.
type Result struct {
	Status  int            `json:"status"`
	Version uint64         `json:"version,omitzero"` // with the status 200
	Error   jsontext.Value `json:"error,omitzero"`   // the body of any other reply
}
