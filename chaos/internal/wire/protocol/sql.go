package protocol

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/text/mask"
)

// This file finds the verb and the main table of a statement. The parsers of SQL for Go are large, know one dialect each, and refuse a
// statement that is cut. The tokens follow "Lexical Structure" in the manual of PostgreSQL, and "Language Structure" in that of MySQL.

type dialect int

const (
	postgresSQL dialect = iota
	mysqlSQL
)

// prepared is a statement that the server keeps.
type prepared struct {
	command

	// MySQL sends the types once, and they hold for later executions.
	parameters                  int
	parameterTypes, columnTypes []byte
}

// unknownStatement stands for one whose preparation was not seen.
var unknownStatement = command{name: "execute", writes: true, polls: true}

func (cmd command) preparation() command {
	return command{name: nameOf("prepare", cmd.name), rank: preparation}
}

// A token is a word, a quoted name, or a sign. A value is a token without text.
type token struct {
	text    string
	keyword string // the text in upper case, unless it was quoted
	value   string // of a text in quotes; no name shows it
	isName  bool
	depth   int // of parentheses; these themselves count as outside
}

// statements returns at least one command. `cut` says that the end of the text is missing.
func (c *Conn) statements(text string, d dialect, cut bool) []command {
	var commands []command
	var tokens []token
	depth := 0
	hasBody := false // of a routine, with semicolons of its own

	for text != "" {
		var t token
		t, text = d.nextToken(text)
		if t.keyword == ")" {
			depth--
		}
		t.depth = depth
		if t.keyword == "(" {
			depth++
		}

		hasBody = hasBody || t.keyword == "BEGIN" && len(tokens) > 0 && tokens[0].keyword == "CREATE"
		switch {
		case t.keyword == space:
		case t.keyword != ";" || hasBody || depth > 0:
			tokens = append(tokens, t)
		case len(tokens) > 0:
			commands = append(commands, c.statement(tokens))
			tokens = tokens[:0]
		}
	}

	if len(tokens) > 0 {
		last := c.statement(tokens)
		last.adds = last.adds && !cut // ON CONFLICT comes at the end
		commands = append(commands, last)
	}
	if len(commands) == 0 {
		return []command{{name: "empty query"}}
	}
	return commands
}

// space is the keyword of white space and comments.
const space = " "

var dollarQuote = regexp.MustCompile(`^\$([A-Za-z_]\w{0,62})?\$`)

func (d dialect) nextToken(text string) (t token, rest string) {
	first := text[0]
	switch {
	case first <= ' ':
		return token{keyword: space}, text[1:]
	case strings.HasPrefix(text, "--") || first == '#' && d == mysqlSQL:
		_, rest, _ = strings.Cut(text, "\n")
		return token{keyword: space}, rest
	case strings.HasPrefix(text, "/*"):
		return token{keyword: space}, d.skipComment(text)

	case first == '\'' || first == '"' && d == mysqlSQL:
		t.value, rest = cutQuoted(text, d == mysqlSQL)
		return t, rest
	case d == postgresSQL && (strings.HasPrefix(text, "E'") || strings.HasPrefix(text, "e'")):
		_, rest = cutQuoted(text[1:], true)
		return token{}, rest
	case d == postgresSQL && first == '$' && dollarQuote.MatchString(text):
		quote := dollarQuote.FindString(text)
		_, rest, _ = strings.Cut(text[len(quote):], quote)
		return token{}, rest

	case first == '"' || first == '`':
		name, rest := cutQuoted(text, false)
		return token{text: name, isName: true}, rest
	case isWordByte(first):
		end := 1
		for end < len(text) && (isWordByte(text[end]) || text[end] == '$') {
			end++
		}
		return token{text: text[:end], keyword: strings.ToUpper(text[:end]), isName: !isDigit(first)}, text[end:]
	}
	return token{keyword: text[:1]}, text[1:]
}

func isWordByte(b byte) bool { return isLetter(b) || isDigit(b) || b == '_' || b >= 0x80 }

// skipComment skips a comment in /* and */. Only PostgreSQL nests them.
func (d dialect) skipComment(text string) string {
	depth := 1
	for text = text[2:]; text != "" && depth > 0; {
		switch {
		case strings.HasPrefix(text, "*/"):
			depth--
			text = text[2:]
		case strings.HasPrefix(text, "/*") && d == postgresSQL:
			depth++
			text = text[2:]
		default:
			text = text[1:]
		}
	}
	return text
}

func cutQuoted(text string, backslashEscapes bool) (quoted, rest string) {
	quote := text[0]
	for i := 1; i < len(text); i++ {
		doubled := text[i] == quote && i+1 < len(text) && text[i+1] == quote
		switch {
		case doubled || text[i] == '\\' && backslashEscapes:
			i++
		case text[i] == quote:
			return text[1:i], text[i+1:]
		}
	}
	return "", ""
}

var (
	changingVerbs = set("INSERT REPLACE UPDATE DELETE MERGE")
	// The other verbs get no further word into their name, because that may be a user or a password.
	writingVerbs = set("CREATE ALTER DROP TRUNCATE RENAME GRANT REVOKE CALL DO EXECUTE LOAD REFRESH")
	otherVerbs   = set(`SET RESET SHOW USE EXPLAIN DESCRIBE DESC ANALYZE VACUUM LOCK UNLOCK DECLARE FETCH MOVE CLOSE PREPARE DEALLOCATE
		DISCARD RELEASE VALUES TABLE XA FLUSH KILL CHECKPOINT COMMENT`)
	beforeTable = set("INTO FROM ONLY LOW_PRIORITY HIGH_PRIORITY DELAYED QUICK IGNORE LATERAL")
)

func (c *Conn) statement(tokens []token) command {
	words := make([]string, len(tokens))
	for i, t := range tokens {
		words[i] = cmp.Or(t.text, t.value)
	}

	cmd := c.meaning(tokens)
	cmd.shape = shapeOf(words)
	cmd.isolation = isolationOf(tokens)
	return cmd
}

func (c *Conn) meaning(tokens []token) command {
	for len(tokens) > 1 && tokens[0].keyword == "(" {
		tokens = tokens[1:]
	}

	inWith := false
	if tokens[0].keyword == "WITH" {
		tokens, inWith = mainStatement(tokens)
	}

	verb := tokens[0].keyword
	last := tokens[len(tokens)-1].text
	last = strings.ToLower(last[:min(len(last), 64)])

	switch {
	case verb == "SELECT":
		return c.selection(tokens)
	case changingVerbs[verb]:
		cmd := c.change(tokens)
		cmd.adds = cmd.adds && !inWith // the server counts the rows of the outer statement only
		return cmd
	case verb == "COPY":
		return sqlActions.onTable(command{writes: follows(tokens, "FROM", "STDIN"), polls: true}, verb, c.table(tokens[1:]))

	case verb == "BEGIN" || verb == "START" && follows(tokens, "START", "TRANSACTION"):
		return command{name: "BEGIN", control: begin}
	case verb == "COMMIT" || verb == "END":
		return command{name: "COMMIT", control: commit}
	case verb == "ROLLBACK" && slices.ContainsFunc(tokens, func(t token) bool { return t.keyword == "TO" }):
		return command{name: "ROLLBACK TO SAVEPOINT", control: rollbackToSavepoint, savepoint: strings.Clone(last)}
	case verb == "ROLLBACK" || verb == "ABORT":
		return command{name: "ROLLBACK", control: rollback}
	case verb == "SAVEPOINT":
		return command{name: "SAVEPOINT", control: setSavepoint, savepoint: strings.Clone(last)}

	case verb == "LISTEN" || verb == "UNLISTEN" || verb == "NOTIFY":
		channel := ""
		if len(tokens) > 1 {
			channel = c.generalise(tokens[1].text)
		}
		return sqlActions.named(command{writes: verb == "NOTIFY"}, verb, channel)
	case writingVerbs[verb] || otherVerbs[verb]:
		return command{name: nameOf(verb), writes: writingVerbs[verb]}
	}
	return command{name: "query"}
}

// mainStatement skips the queries of a WITH. If only one of these changes rows, it is the main one, and `inWith` is true.
func mainStatement(tokens []token) (main []token, inWith bool) {
	var change []token
	for i := 1; i < len(tokens); i++ {
		t := tokens[i]
		isOuter := t.depth == tokens[0].depth && tokens[i-1].keyword == ")"
		switch {
		case isOuter && changingVerbs[t.keyword]:
			return tokens[i:], false
		case isOuter && t.keyword == "SELECT" && change == nil:
			return tokens[i:], false
		case change == nil && tokens[i-1].keyword == "(" && changingVerbs[t.keyword] && i+1 < len(tokens) && tokens[i+1].isName:
			change = tokens[i:]
		}
	}

	if change == nil {
		return tokens, false
	}
	return change, true
}

var sqlActions = actionsOf(map[Action]string{
	Fetches: "SELECT",
	Inserts: "INSERT",
	Updates: "UPDATE REPLACE MERGE",
	Deletes: "DELETE",
	Queues:  "NOTIFY",
})

func (c *Conn) selection(tokens []token) command {
	depth := tokens[0].depth
	for i := 1; i+1 < len(tokens); i++ {
		if tokens[i].keyword != "FROM" || tokens[i].depth != depth || tokens[i-1].keyword == "DISTINCT" {
			continue
		}
		if tokens[i+1].keyword == "(" {
			depth++
		} else if table := c.table(tokens[i+1:]); table != "" {
			return selecting(callsRoutine(tokens[i+1:]), "FROM", table)
		}
	}

	for i := range tokens {
		isAlias := i > 0 && (tokens[i-1].keyword == "AS" || tokens[i-1].keyword == ":") // or a type
		if !isAlias && callsRoutine(tokens[i:]) {
			return selecting(true)
		}
	}
	return selecting(false)
}

func selecting(mayWrite bool, source ...string) command {
	return sqlActions.onTable(command{writes: mayWrite, polls: mayWrite, selects: true}, "SELECT", source...)
}

func (c *Conn) change(tokens []token) command {
	verb := tokens[0].keyword
	upsert := follows(tokens, "ON", "CONFLICT") || follows(tokens, "ON", "DUPLICATE") || follows(tokens, "IGNORE", "INTO") ||
		follows(tokens, "INSERT", "IGNORE")
	cmd := command{writes: true, polls: true, adds: verb == "INSERT" && !upsert || verb == "UPDATE" && onlyCounts(tokens)}

	table := c.table(tokens[1:])
	switch verb {
	case "DELETE":
		return sqlActions.onTable(cmd, verb, "FROM", table)
	case "INSERT", "REPLACE", "MERGE":
		return sqlActions.onTable(cmd, verb, "INTO", table)
	}
	return sqlActions.onTable(cmd, verb, table)
}

var threeDigits = regexp.MustCompile(`\d.*\d.*\d`)

// table returns the name of a table without its schema, which may differ between tenants.
func (c *Conn) table(tokens []token) string {
	for len(tokens) > 0 && beforeTable[tokens[0].keyword] {
		tokens = tokens[1:]
	}
	for len(tokens) > 2 && tokens[1].keyword == "." {
		tokens = tokens[2:]
	}
	if len(tokens) == 0 || !tokens[0].isName {
		return ""
	}

	name := mask.Text(tokens[0].text)
	if tokens[0].keyword != "" {
		name = strings.ToLower(name)
	}
	if threeDigits.MatchString(name) { // a partition or a temporary table, unlike oauth2_tokens
		return c.generalise(name)
	}
	return name
}

func follows(tokens []token, first, second string) bool {
	for i := 1; i < len(tokens); i++ {
		if tokens[i-1].keyword == first && tokens[i].keyword == second {
			return true
		}
	}
	return false
}
