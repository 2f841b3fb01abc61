// Package jepsen serves the lab: it reads recorded histories in the formats of Jepsen, Knossos, Elle, Maelstrom and porcupine, which are
// EDN, JSON, CSV, and the lines of a jepsen.log or a history.txt. Users call package judge.
//
//	h, err := jepsen.ReadFile("store/latest")  // a file, or the directory of a test
//	for _, call := range h.Calls { ... }       // each call with its completion, in the order of the calls
//
// The package only reads. It makes two events of a record with a whole operation, as users of porcupine save it. For that, it builds
// one mapping of the fields and words to their meanings: from the names (fields.go, words.go), from the values (further.go), and above
// both from the Mapping of the caller. Its formats and synonyms are final: a file of another shape needs a conversion.
package jepsen
