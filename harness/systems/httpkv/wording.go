package httpkv

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// wordings finds refusals that have the status of a success, and that the description does not list. The lab cannot know what words mean,
// and either guess could give a wrong verdict. So it asks the user as soon as two replies to one function differ in their words, or a get
// returns words that nobody has written.
type wordings struct {
	mu sync.Mutex

	confirmations map[linearizability.Kind]confirmation // the first one of each function
	differing     *differing

	written map[string]bool // the words in the values that clients have sent
	foreign *reply          // to a get, with other words
}

type confirmation struct {
	reply reply
	words []string // without those of its key
}

// differing has two replies to one function, of which perhaps only one confirms it.
type differing struct {
	kind         linearizability.Kind
	first, other reply
}

// wordMax is a number of letters. More are data, such as the padding of a large value.
const wordMax = 40

var (
	loneNumber = regexp.MustCompile(`^-?\d{1,3}$`)
	// codeInReply is a number that cannot be an index: it has a name that says so, is the zero of a field for success, or is small and
	// negative. The type numbers finds the other codes.
	codeInReply = regexp.MustCompile(`(?i)(code|status|\b(err_?no|ret(val)?|rc))["']?\s*[:=>][\s"']*[a-z-]?\d{1,5}\b` +
		`|\b(ok|success|result)["']?\s*[:=>][\s"']*0\b|(^|[\s:=>"\[,])-\d{1,3}\b`)
)

// wordsOf returns the different words of a text, in alphabetical order. What has a digit is no word, but an index, an address or a value.
// Nor is what has only the letters of hexadecimal numbers.
func wordsOf(text string) []string {
	tokens := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	words := slices.DeleteFunc(tokens, func(token string) bool {
		letters := utf8.RuneCountInString(token)
		isNumber := strings.ContainsFunc(token, unicode.IsDigit) || strings.Trim(token, "abcdefABCDEF") == ""
		return isNumber || letters < 2 || letters > wordMax
	})
	slices.Sort(words)
	return slices.Compact(words)
}

// wordsOfValue also takes a lone number for a word, because a value is no index.
func wordsOfValue(value string) []string {
	return append(wordsOf(value), loneNumber.FindAllString(strings.TrimSpace(value), 1)...)
}

// words returns what a reply to a write says beyond its status and its key, with its codes. A null stands where another reply has a number
// or a value.
func (r reply) words(op linearizability.Operation) []string {
	text := strings.TrimSpace(string(r.body))
	codes := codeInReply.FindAllString(withoutLarge(text, op.Value), -1)
	if text == "0" && op.Kind != linearizability.Delete { // a delete may count its keys
		codes = append(codes, text)
	}
	if r.isBlank() || successWord.MatchString(text) || text == http.StatusText(r.status) {
		return codes
	}

	words := slices.DeleteFunc(wordsOf(strings.ReplaceAll(text, op.Key, "k0")), func(word string) bool { return word == "null" })
	return append(words, codes...)
}

// withoutLarge removes the echo of a large value, for which package regexp is too slow.
func withoutLarge(text, value string) string {
	if len(value) <= wordMax {
		return text
	}
	return strings.ReplaceAll(text, value, "")
}

func (w *wordings) noteSent(value string) {
	words := wordsOfValue(value)
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, word := range words {
		put(&w.written, word)
	}
}

func (w *wordings) noteValue(value string, got reply) {
	words := wordsOfValue(value)
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.unwritten(words)) > 0 {
		w.foreign = &got
	}
}

// unwritten returns the words that were in no value. The caller holds the lock.
func (w *wordings) unwritten(words []string) []string {
	return sets.Filter(words, func(word string) bool { return !w.written[word] })
}

func (w *wordings) noteConfirmation(op linearizability.Operation, got reply) {
	words := got.words(op)
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.confirmations == nil {
		w.confirmations = map[linearizability.Kind]confirmation{}
	}

	if first, isKnown := w.confirmations[op.Kind]; !isKnown {
		w.confirmations[op.Kind] = confirmation{got, words}
	} else if !slices.Equal(w.unwritten(first.words), w.unwritten(words)) {
		w.differing = &differing{op.Kind, first.reply, got}
	}
}

// checkWordings returns an error if a reply that has counted as a success may be a refusal.
func (s *System) checkWordings() error {
	w := &s.wordings
	w.mu.Lock()
	defer w.mu.Unlock()

	if d := w.differing; d != nil {
		return s.wrong(string(notExecuted), "two replies to a %s have different words or codes; if one is a refusal, add its status code and a text of "+
			"its body to this field; if both confirm the write, add them in this form to confirmed · %s · %s", d.kind, d.first, d.other)
	}
	if w.foreign != nil {
		return s.wrong(string(notExecuted), "a get has returned words that no client has written; add the reply to this field if it is a "+
			"refusal, or to missing if it stands for no value; anything else is a bug of the store · %s", w.foreign)
	}
	return nil
}
