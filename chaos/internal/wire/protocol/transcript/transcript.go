// Package transcript records the pieces of one connection with their meaning, for the tests of package protocol. The tests with real
// servers write transcripts, and the quick tests replay them.
//
// A piece is a line with > for the client or < for the server and its bytes as a Go string, and an indented line with its meaning.
package transcript

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"raftlab/chaos/internal/wire/protocol"
)

// Password is what the clients log in with. It is an ordinary word, so that no rule for numbers hides it.
const Password = "swordfish"

// IsID accepts the ids from 123456700 to 123456799, which a meaning shows by their last two digits.
func IsID(number int64) bool { return number/100 == 1234567 }

// Piece is what one side has sent at once.
type Piece struct {
	FromClient bool
	Data       []byte
	Meaning    string
}

// Describe returns the meaning of the message that a decoder has just returned, such as "COMMIT | durable id=89 tx=1". Of the writes, it
// shows those that add something.
func Describe(m protocol.Message, c *protocol.Conn) string {
	var words []string
	add := func(applies bool, word string) {
		if applies {
			words = append(words, word)
		}
	}

	add(m.Reply, "reply")
	add(m.Empty, "empty")
	add(m.Setup, "setup")
	add(m.Opaque, "opaque")
	add(m.Durable, "durable")
	add(m.ID != 0, fmt.Sprint("id=", m.ID%100))
	add(m.Transaction != 0, fmt.Sprint("tx=", m.Transaction))
	for _, w := range m.Stored {
		add(w.Adds, fmt.Sprintf("stored(%s %d)", w.Name, w.ID%100))
	}
	for _, w := range c.InDoubt() {
		add(w.Adds, fmt.Sprintf("doubt(%s %d)", w.Name, w.ID%100))
	}
	for _, ask := range slices.CompactFunc(c.Waiting(), func(a, b protocol.Ask) bool { return a.Name == b.Name }) {
		add(true, "waits("+ask.Name+")")
	}

	if len(words) == 0 {
		return cmp.Or(m.Name, "-")
	}
	return cmp.Or(m.Name, "-") + " | " + strings.Join(words, " ")
}

// Format returns the text of a transcript.
func Format(pieces []Piece) string {
	var text strings.Builder
	for _, p := range pieces {
		side := "<"
		if p.FromClient {
			side = ">"
		}
		fmt.Fprintf(&text, "%s %+q\n\t%s\n", side, p.Data, p.Meaning)
	}
	return text.String()
}

// Parse is the inverse of Format.
func Parse(text string) ([]Piece, error) {
	var pieces []Piece
	for pair := range slices.Chunk(strings.Split(strings.TrimSuffix(text, "\n"), "\n"), 2) {
		side, quoted, _ := strings.Cut(pair[0], " ")
		data, err := strconv.Unquote(quoted)
		if err != nil || len(pair) < 2 {
			return nil, fmt.Errorf("piece %d is not a quoted string with a meaning below it", len(pieces)+1)
		}
		pieces = append(pieces, Piece{side == ">", []byte(data), strings.TrimSpace(pair[1])})
	}
	return pieces, nil
}

// CheckName returns an error if a name is not fit for a page.
func CheckName(name string) error {
	unprintable := strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == '#' })
	if unprintable || !utf8.ValidString(name) || utf8.RuneCountInString(name) > 80 {
		return fmt.Errorf("the name %q is too long or has a forbidden character", name)
	}
	return nil
}

// Replay returns an error if the pieces do not have their meanings, or if a name has the password.
func Replay(pieces []Piece) error {
	c := protocol.NewConn(IsID)
	for i, p := range pieces {
		m := c.Feed(p.FromClient, p.Data, false)
		if meaning := Describe(m, c); meaning != p.Meaning {
			return fmt.Errorf("piece %d, %.80q, means\n\t%s\nand not\n\t%s", i+1, p.Data, meaning, p.Meaning)
		}
		if strings.Contains(strings.ToLower(m.Name), Password) {
			return fmt.Errorf("the name of piece %d has the password: %s", i+1, m.Name)
		}
		if err := CheckName(m.Name); err != nil {
			return err
		}
	}
	return nil
}

// ReplaySplit cuts the pieces at random, and returns an error if the parts of one do not add up to its meaning. A piece with several
// messages may be cut between them, so only what it stores and leaves waiting must be the same.
func ReplaySplit(pieces []Piece, seed uint64) error {
	random := rand.New(rand.NewPCG(seed, 0))
	whole := protocol.NewConn(IsID)
	split := protocol.NewConn(IsID)
	bytewise := protocol.NewConn(IsID)

	for i, p := range pieces {
		want := whole.Feed(p.FromClient, p.Data, false)
		got, _ := feedParts(split, p, func() int { return 1 + random.IntN(1+len(p.Data)/2) })
		_, messages := feedParts(bytewise, p, func() int { return 1 })

		if messages > 1 {
			want = protocol.Message{Stored: want.Stored}
			got = protocol.Message{Stored: got.Stored}
		}
		if Describe(got, split) != Describe(want, whole) {
			return fmt.Errorf("seed %d: the parts of piece %d, %.80q, mean\n\t%s\nand not\n\t%s",
				seed, i+1, p.Data, Describe(got, split), Describe(want, whole))
		}
	}
	return nil
}

func feedParts(c *protocol.Conn, p Piece, nextSize func() int) (sum protocol.Message, messages int) {
	for data := p.Data; len(data) > 0; {
		size := min(nextSize(), len(data))
		m := c.Feed(p.FromClient, data[:size], false)
		data = data[size:]

		if m.Name != "" {
			messages++
			sum.Name += m.Name
			sum.Setup = m.Setup
			sum.Opaque = m.Opaque
		}
		if m.Name != "" || sum.Name == "" {
			sum.Reply = m.Reply
			sum.Transaction = m.Transaction
		}
		sum.Empty = sum.Empty || m.Empty
		sum.Durable = sum.Durable || m.Durable
		sum.Stored = append(sum.Stored, m.Stored...)
		if m.Name != "" || sum.ID == 0 {
			sum.ID = cmp.Or(m.ID, sum.ID)
		}
	}
	return sum, messages
}
