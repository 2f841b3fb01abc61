package protocol

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

const (
	nameMax  = 56 // characters of a request; its reply has a few words more
	partsMax = 3  // commands in the name of a batch
)

// rank decides which commands of a batch its name shows. One below `ordinary` is shown only if the batch has nothing higher.
type rank int

const (
	absent rank = iota - 4
	filler      // such as a heartbeat, which joins other messages by chance
	setup
	preparation
	ordinary
	committing
	writing
)

func (cmd command) weight() rank {
	switch {
	case cmd.writes && !cmd.selects:
		return writing
	case cmd.control == commit:
		return committing
	}
	return cmd.rank
}

// names joins the names of several commands. Each counts once, since the number of rows or jobs may differ between two requests.
type names struct{ parts []part }

type part struct {
	name     string
	rank     rank
	answer   Answer
	commands []Command
}

func (n *names) add(name string, r rank, answer Answer, commands ...Command) {
	peers := 0
	for _, p := range n.parts {
		if p.name == name {
			return
		}
		if p.rank == r {
			peers++
		}
	}

	// One part more than a name can show leaves its mark as an ellipsis.
	if name != "" && peers <= partsMax {
		n.parts = append(n.parts, part{name, r, answer, commands})
	}
}

func (n *names) highest() rank {
	highest := absent
	for _, p := range n.parts {
		highest = max(highest, p.rank)
	}
	return highest
}

// shown returns the parts that do not only accompany others.
func (n *names) shown() []part {
	lowest := min(n.highest(), ordinary)
	return sets.Filter(n.parts, func(p part) bool { return p.rank >= lowest })
}

// meaning has the answer of the last reply.
func (n *names) meaning() (m Meaning) {
	for _, p := range n.shown() {
		m.Commands = append(m.Commands, p.commands...)
		m.Answer = cmp.Or(p.answer, m.Answer)
	}
	return m
}

func (n *names) join() string {
	parts := n.shown()
	if len(parts) == 0 {
		return ""
	}

	byRank := slices.Clone(parts)
	slices.SortStableFunc(byRank, func(a, b part) int { return cmp.Compare(b.rank, a.rank) })
	if n.highest() <= setup {
		return byRank[0].name
	}

	for count := min(len(parts), partsMax); ; count-- {
		var words []string
		for _, p := range parts {
			if slices.ContainsFunc(byRank[:count], func(high part) bool { return high.name == p.name }) {
				words = append(words, p.name)
			} else {
				words = append(words, "…")
			}
		}

		name := strings.Join(slices.Compact(words), "; ")
		if count == 1 || utf8.RuneCountInString(name) <= nameMax+len("; …") {
			return name
		}
	}
}

// nameOf makes a name from words that have no values. A long one loses its middle, because routes and methods differ at their ends.
func nameOf(words ...string) string {
	runes := []rune(mask.Text(strings.TrimSpace(strings.Join(words, " "))))
	for i, r := range runes {
		if !unicode.IsPrint(r) || r == utf8.RuneError || r == '#' {
			runes[i] = '*'
		}
	}

	if len(runes) > nameMax {
		return string(runes[:nameMax/2]) + "…" + string(runes[len(runes)-nameMax/2+1:])
	}
	return string(runes)
}

var (
	// generated matches what RabbitMQ and the clients of NATS make up, and UUIDs.
	generated = regexp.MustCompile(`amq\.(gen|ctag|rabbitmq\.reply-to\.)\S*|_INBOX\.\S*|` +
		`[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`)
	// compound matches e-mail addresses, the values of parameters, and words that may be one token in the URL alphabet of base64.
	compound = regexp.MustCompile(`[\w.+-]+@[\w.-]+|=[^/:]*|[\w-]{16,}`)
	word     = regexp.MustCompile(`[[:alnum:]]+`)
	number   = regexp.MustCompile(`\d+`)
	version  = regexp.MustCompile(`^v\d{1,2}((alpha|beta)\d?)?$`)
	stars    = regexp.MustCompile(`\*([-_.+]*\*)+`)
)

// generalise replaces what differs between two requests in a key, a route or a queue: an id with ID, and other variable parts with a star.
func (c *Conn) generalise(text string) string {
	text = mask.Text(text) // first, because it cannot find a secret that has lost its digits
	text = text[:min(len(text), 256)]
	text = generated.ReplaceAllString(text, "*")

	text = compound.ReplaceAllStringFunc(text, func(match string) string {
		_, _, hasID := c.cutID(match)
		switch {
		case match[0] == '=' && hasID:
			return "=ID"
		case match[0] == '=':
			return "=*"
		case !hasID && (strings.Contains(match, "@") || looksRandom(match, 5)):
			return "*"
		}
		return match
	})

	text = word.ReplaceAllStringFunc(text, c.generaliseWord)
	return stars.ReplaceAllString(text, "*")
}

func (c *Conn) generaliseWord(text string) string {
	if before, after, hasID := c.cutID(text); hasID {
		return c.generaliseWord(before) + "ID" + c.generaliseWord(after)
	}

	hasNumber := strings.ContainsAny(text, "0123456789") && !version.MatchString(text)
	isHex := len(text) >= 6 && strings.Trim(text, "abcdef") == ""
	if hasNumber || isHex || len(text) >= 24 || len(text) >= 8 && looksRandom(text, 3) {
		return "*"
	}
	return text
}

// cutID cuts a text around its first id.
func (c *Conn) cutID(text string) (before, after string, found bool) {
	for _, at := range number.FindAllStringIndex(text, -1) {
		if at[1]-at[0] != idDigits {
			continue
		}

		id, _ := strconv.ParseInt(text[at[0]:at[1]], 10, 64)
		if c.isID(id) {
			return text[:at[0]], text[at[1]:], true
		}
	}
	return text, "", false
}

// looksRandom reports whether the letters change their case more often than in camelCase: at least one in `oneIn` is a capital, and a
// small letter comes before one of them.
func looksRandom(text string, oneIn int) bool {
	capitals := 0
	mixed := false
	for i := range len(text) {
		if 'A' <= text[i] && text[i] <= 'Z' {
			capitals++
			mixed = mixed || i > 0 && text[i-1] >= 'a'
		}
	}
	return mixed && capitals*oneIn >= len(text)
}

// verbLike matches what may be the name of a command, and is unlikely to be a value.
var verbLike = regexp.MustCompile(`^[A-Za-z][A-Za-z_.-]{0,23}$`)

func isVerb(text string) bool {
	return verbLike.MatchString(text) && !(len(text) >= 8 && looksRandom(text, 3))
}

// set returns the words of a text.
func set(words string) map[string]bool {
	members := map[string]bool{}
	for member := range strings.FieldsSeq(words) {
		members[member] = true
	}
	return members
}
