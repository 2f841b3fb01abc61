package protocol

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds out what a statement does beyond its verb: whether an UPDATE adds, and whether a SELECT may write.

var (
	// countsTries matches a column that rightly grows with each repetition.
	countsTries = regexp.MustCompile(`(?i)attempt|tries|retry|version|deliver`)
	// stampsChange matches a column in which an ORM notes the time of each change.
	stampsChange = regexp.MustCompile(`(?i)^(last_?|date_?)?(updated?|modified|changed)(_?(at|on|time|date))?$`)

	afterAssignments = set("WHERE FROM RETURNING ORDER LIMIT")
)

// onlyCounts reports whether the assignments of an UPDATE are like `n = n + 1`, apart from a time stamp. Beside other ones, such a column
// may count versions.
func onlyCounts(tokens []token) (counts bool) {
	for _, assignment := range assignmentsOf(tokens) {
		if len(assignment) < 3 || assignment[1].keyword != "=" {
			return false
		}

		column := assignment[0].text
		switch {
		case stampsChange.MatchString(column):
		case addsTo(column, assignment[2:]) && !countsTries.MatchString(column):
			counts = true
		default:
			return false
		}
	}
	return counts
}

// assignmentsOf returns those of an UPDATE, without parentheses, and without the tables and schemas before their names.
func assignmentsOf(tokens []token) (all [][]token) {
	at := slices.IndexFunc(tokens, func(t token) bool { return t.keyword == "SET" })
	if at < 0 {
		return nil
	}

	var current []token
	depth := tokens[at].depth
	for _, t := range tokens[at+1:] {
		switch {
		case t.depth < depth || t.depth == depth && afterAssignments[t.keyword]:
			return append(all, current)
		case t.depth == depth && t.keyword == ",":
			all = append(all, current)
			current = nil
		case t.keyword == "." && len(current) > 0:
			current = current[:len(current)-1]
		case t.keyword != "(" && t.keyword != ")":
			current = append(current, t)
		}
	}
	return append(all, current)
}

// addsTo reports whether a value is the column plus or minus something. The column may have a default, as in COALESCE(n, 0) + 1.
func addsTo(column string, value []token) bool {
	operand, rest := value[0], value[1:]
	hasDefault := operand.keyword == "COALESCE" || operand.keyword == "IFNULL"
	if hasDefault && len(rest) > 0 {
		operand = rest[0]
		for len(rest) > 0 && rest[0].depth > value[0].depth {
			rest = rest[1:]
		}
	}

	isColumn := operand.isName && strings.EqualFold(operand.text, column)
	return isColumn && len(rest) > 0 && (rest[0].keyword == "+" || rest[0].keyword == "-")
}

// builtIn has the words before a parenthesis that call no routine of the user: keywords, and the functions of PostgreSQL and MySQL that
// drivers and ORMs select without a table. One that is missing here only gets more faults than it needs.
var (
	builtIn = set(`SELECT FROM WHERE AND OR NOT IN ON AS BY ANY ALL SOME EXISTS CASE WHEN THEN ELSE JOIN USING UNION DISTINCT VALUES ROW ARRAY
		OVER FILTER LATERAL ONLY LIKE LIMIT OFFSET CAST CONVERT EXTRACT COALESCE NULLIF IF IFNULL GREATEST LEAST COUNT SUM MIN MAX AVG ABS ROUND FLOOR
		LOWER UPPER LENGTH CONCAT SUBSTRING TRIM FORMAT MD5 HASHTEXT RANDOM RAND UUID GEN_RANDOM_UUID NOW DATE TIMEDIFF CONVERT_TZ
		CLOCK_TIMESTAMP UNIX_TIMESTAMP UTC_TIMESTAMP VERSION DATABASE SCHEMA USER CONNECTION_ID SET_CONFIG SLEEP NEXTVAL CURRVAL LASTVAL
		LAST_INSERT_ID ROW_COUNT FOUND_ROWS GET_LOCK RELEASE_LOCK UNNEST GENERATE_SERIES ROW_TO_JSON STRING_AGG`)
	builtInFamily = regexp.MustCompile(`^(PG|CURRENT|JSONB?|ARRAY|TO|DATE|TXID)_`)
)

// callsRoutine reports whether the tokens begin with the call of a function of the user. It may write, as a procedure does.
func callsRoutine(tokens []token) bool {
	if len(tokens) > 2 && tokens[1].keyword == "." {
		tokens = tokens[2:]
	}
	if len(tokens) < 2 || !tokens[0].isName || tokens[1].keyword != "(" {
		return false
	}

	name := strings.ToUpper(tokens[0].text)
	return !builtIn[name] && !builtInFamily.MatchString(name)
}
