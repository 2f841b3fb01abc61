package server

import (
	_ "embed"
	"net/http"
)

const descriptionPath = "/v1/openapi.json"

// description describes every route in OpenAPI 3.1. The tests of this package hold each reply that they see to it.
//
//go:embed openapi.json
var description []byte

func (s *shared) serveDescription(x *exchange) *failure {
	s.sendBody(x, http.StatusOK, typeJSON, description)
	return nil
}
