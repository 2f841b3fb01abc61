package protocol

import (
	"hash/crc32"
	"slices"
	"strings"
	"unicode"
)

// Ask is one request, whatever else its client has put into the same write.
type Ask struct {
	Name string // as Message.Name of the request alone
	// Shape tells requests with one name apart, such as a poll and a count of the same table. It is a hash of their plain words, so numbers,
	// times and ids do not change it. A small number in a word does, as in queue-2. Zero means that the lab knows only the name.
	Shape uint32
	Command
}

func (cmd command) asAsk() Ask { return Ask{cmd.name, cmd.shape, cmd.meaning()} }

// withAsk adds a command to a list, unless it only accompanies others.
func withAsk(asks []Ask, cmd command) []Ask {
	ask := cmd.asAsk()
	if cmd.name == "" || cmd.rank < ordinary || slices.Contains(asks, ask) {
		return asks
	}
	return appendRecent(asks, ask)
}

// noteOutcome notes what the server has said to one call.
func (c *Conn) noteOutcome(call *call, o outcome) {
	if o == empty {
		c.piece.Fruitless = withAsk(c.piece.Fruitless, call.command)
	}
}

// shapeOf ignores the order of the words and their repetitions, because clients rotate their queues, and lists of values vary in length.
func shapeOf[Text string | []byte](words []Text) (shape uint32) {
	const wordMax = 32

	var hashes []uint32
	for _, word := range words {
		if len(word) <= wordMax && isPlain(string(word)) {
			hashes = append(hashes, crc32.ChecksumIEEE([]byte(word)))
		}
	}

	slices.Sort(hashes)
	for _, hash := range slices.Compact(hashes) {
		shape += hash
	}
	return shape
}

// isPlain reports whether a word has only letters and separators, and after a letter at most one number of up to two digits.
func isPlain(word string) bool {
	at := strings.IndexFunc(word, isNotPlain)
	if at < 0 {
		return true
	}

	rest := strings.TrimLeft(word[at:], "0123456789")
	isSmallNumber := len(word)-at-len(rest) <= 2
	return isSmallNumber && strings.ContainsFunc(word[:at], unicode.IsLetter) && !strings.ContainsFunc(rest, isNotPlain)
}

func isNotPlain(r rune) bool {
	return r > 'z' || !isLetter(byte(r)) && !strings.ContainsRune("_-.:/", r)
}
