package server

import (
	"mime"
	"net/http"
	"strconv"
	"strings"
)

const typeHTML = "text/html"

// quality returns the weight that the header Accept gives to a media type by its name (RFC 9110 §12.4.2). Wildcards count as 0, so that
// they select the default of a route.
func quality(r *http.Request, mediaType string) float64 {
	list, _ := header(r.Header, "Accept")
	for element := range strings.SplitSeq(list, ",") {
		name, parameters, _ := mime.ParseMediaType(element)
		if name != mediaType {
			continue
		}

		weight, err := strconv.ParseFloat(parameters["q"], 64)
		if err != nil {
			return 1
		}
		return weight
	}
	return 0
}

// preferredType returns the first of the offered types with the highest quality, or an empty string if the request names none of them.
func preferredType(r *http.Request, offered ...string) (preferred string) {
	highest := 0.0
	for _, mediaType := range offered {
		weight := quality(r, mediaType)
		if weight > highest {
			preferred, highest = mediaType, weight
		}
	}
	return preferred
}

// prefersMinimal reports whether the client asks for a reply without the value that it has written (RFC 7240 §4.2).
func prefersMinimal(r *http.Request) bool {
	list, _ := header(r.Header, "Prefer")
	for preference := range strings.SplitSeq(list, ",") {
		if strings.EqualFold(strings.TrimSpace(preference), "return=minimal") {
			return true
		}
	}
	return false
}
