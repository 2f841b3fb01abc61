// Package jepsen reads recorded histories in the formats of Jepsen, Knossos, Elle, Maelstrom and porcupine, which are
// EDN, JSON, CSV, and the lines of a jepsen.log or a history.txt. Users call package judge.
//
//	h, err := jepsen.ScanFile("store/latest")  // a file, or the directory of a test
//	for _, call := range h.Calls { ... }       // each call with its completion, in the order of the calls
//
// The package only reads. It makes two events of a record with a whole operation, as users of porcupine save it. For that, it builds
// one mapping of the fields and words to their meanings: from the names (fields.go, words.go), from the values (further.go), and above
// both from the Mapping of the caller. Its formats and synonyms are final: a file of another shape needs a conversion.
//
// # Mappings
//
// A rule has one of these forms; `raftlab help histories` lists the meanings.
//
//	FIELD=MEANING       bucket=key; several fields can make up the key
//	FIELD:WORD=MEANING  op:3=cas, status:stored=ok; for an error, a part of its text is enough
//	FUNCTION/...        put/output=previous; the same for one function, only in records
//	TEXT=skip           leaves out and counts the lines with this text, unless they may belong to an operation
//
// A refusal lists the meanings and chooses none, because a wrong one can give the opposite verdict. It names a whole option only after the
// file has passed with it, and tries only two: swapped for a flag such as "applied", and add for a function such as "incr" that always
// adds one amount, if the reads return its sums.
//
// Each unknown text in a field for errors makes its operation unknown. With message=error, at most eight texts beside a successful status
// are also tried as ok.
//
// # Times
//
// A time is a number, also a negative one or one with a decimal comma, or a date as in ISO 8601 or Go's package log. It may be called
// timestamp or ts. Plain numbers count as nanoseconds, or as seconds if one has a fraction. Dates count as they are written: a step of the
// clock, or the end of summer time in dates without a zone, changes the order. The m=+1.5 of Go is not used. A call and a
// reply with the same time overlap, unless they are of one client (package ties).
//
// # Replies
//
// A delete or cas that found no key is a read, and so is a refused cas that returns a value. The check "replies" of package judge covers
// the fields that mean found, previous, current, version, revision, store-revision and expected-version. It tries the order of the
// versions, and then searches.
//
// A name does not say which of these meanings a field has, so its values decide. If such a guess alone makes the history wrong, the
// verdict is UNKNOWN until the Mapping confirms it. The same holds if an unused field could be a part of the key or an error, and would then
// change the verdict. A node or a latency cannot. A read that has a value although its field found is false passes if each of the two
// would be right by itself.
//
// Events have no replies, and their type alone gives the outcome. An export leaves replies out.
//
// # Nothing is lost
//
// A line is read, refused or counted; log.go has the rules for logs. The titles and comments of CSV are counted, and so are comments with
// a map in EDN and JSON. A file that is cut off has History.Torn, but CSV that is cut off within its last cell looks complete.
//
// A store may return 5.0 for 5, so a number has one meaning in each spelling. If the clients themselves use two spellings, if a string
// looks like another value of the file, if two values differ only in their tags, or if records have both a write of "" and a read of null,
// package judge compares both readings (twins.go).
//
// In CSV, a value null, nil, <nil>, none, nan, na or n/a is an empty one. Spaces around a cell count only in a file that has the function
// append and no padded columns, and within the quotes of a padded column. A file is refused if these rules would make two keys or two values
// equal (cells.go).
//
// # Other tools
//
// The operations of MIT 6.5840 are read with their versions, ErrVersion, ErrNoKey and ErrMaybe. Unlike the model of its labs, raftlab also
// checks the version that a Get returns. In its labs up to 2024, the function 3 is an append that returns the old text.
//
// # Records of porcupine
//
// Operations of porcupine have one record each: a saved porcupine.Operation, or flat fields with these or similar names.
//
//	{"client":0,"op":"put","key":"x","value":"1","call":10,"return":20,"status":"ok"}
//
// A cas adds expected and swapped. After an error, or without return, the outcome is unknown. As in porcupine's key-value model, an empty
// text is an absent key, and the functions 0, 1 and 2 are get, put and append. A read of null has found nothing.
package jepsen
