package mask

import (
	"encoding/json"
	"net/url"
	"regexp"
	"strings"
)

// This file decides what is a secret. harness/docs/reference/projects.md states these rules.

// lengthMin is the length of the shortest secret. Shorter values, such as 1 or true, occur in any log.
const lengthMin = 6

var (
	// ordinaryWord matches values such as postgres or failed. Stars in their place would make logs unreadable, and could hide an error.
	ordinaryWord = regexp.MustCompile(`^[a-z]{1,8}$`)

	// secretName matches PGPASSWORD, api_key and SECRET_KEY_BASE, but neither KEYCLOAK_HOST nor the variable PWD of a shell.
	secretName = regexp.MustCompile(`(?i)(password|passwd|passphrase|pass|[_.-]pwd?|secret|token|key|credential|salt)s?([^a-z]|$)|(auth|cookie)$`)
	// aboutSecret matches the names of settings that only describe a secret, such as POSTGRES_PASSWORD_FILE.
	aboutSecret = regexp.MustCompile(`(?i)[_.-](file|path|dir|name|prefix|type|ttl|timeout)$`)
	// pathOfSecret matches the place of a secret, such as /certs/n.key. A slash is not enough, because Base64 has slashes too.
	pathOfSecret = regexp.MustCompile(`^([\w./~-]+\.(key|pem|crt|cer|der|p12|pfx|jks|pub)|\.{0,2}(/[\w.-]+)+\.[a-z]{3,4}|` +
		`(\.\.?|/(run|etc|var|opt|certs?|keys|secrets|tls|ssl|data|conf|config))(/[\w.-]+)+)$`)

	// passwordsInText match a password in a URL, in an address of Go's driver for MySQL, in a list of settings, and after an option.
	passwordsInText = []*regexp.Regexp{
		regexp.MustCompile(`://[^\s:/]*:([^\s,]+)@`),
		regexp.MustCompile(`^[^\s:/]+:(\S+)@tcp\(`),
		regexp.MustCompile(`(?i)(?:password|passwd|secret|token|[_-]key)["']?[=:] ?["']?([^\s"';&,]+)`),
		regexp.MustCompile(`(?i)--[\w-]*(?:password|requirepass|masterauth|secret|token) ["']?([^\s"'-][^\s"']*)`),
		regexp.MustCompile(`(?:^|\s)(?:-u |--user[ =])["']?[\w.@-]+:(/?[^\s"'/][^\s"']*)`), // not -u http://host
		regexp.MustCompile(`\b(?:Bearer|Authorization: Basic) ([\w+/=.~-]{12,})`),
	}

	// parameter matches a part of a query or a form, or a field of JSON. Its groups are the two names, the value, and the start of a placeholder.
	parameter = regexp.MustCompile(`(?:[?&\s]([\w.-]+)=|"([\w.-]+)": ?")([^\s"'&#{}]+)(\{?)`)

	// tokenInURL matches a user without a password, as in https://TOKEN@host. Sentry, NATS and GitHub take a token in this place.
	tokenInURL = regexp.MustCompile(`(\w+)://([^\s:/?#,@]+)(?::|:x-oauth-basic)?@`)
	// webhook matches the names and the addresses of URLs whose path is the credential, as with Slack, Discord and Teams.
	webhook = regexp.MustCompile(`(?i)hook`)
	// partOfPath matches a part of a path or a query that is long enough for a token, and wordsOfRoute one that is none.
	partOfPath   = regexp.MustCompile(`[^/?&=]{16,}`)
	wordsOfRoute = regexp.MustCompile(`^[A-Za-z][a-z]{0,13}([_.-][a-z]{1,13})*$`)

	// userName matches what is more likely a name, such as shop_admin or worker2. Logs need those.
	userName = regexp.MustCompile(`^[A-Za-z][a-z]{0,13}([_.-][a-z]{1,13}){0,2}\d{0,2}$`)
	// takesToken matches the schemes in which a user without a password is unusual.
	takesToken = regexp.MustCompile(`^(https?|wss?|nats|tls|rediss?)$`)
)

func isSecretName(name string) bool {
	return secretName.MatchString(name) && !aboutSecret.MatchString(name)
}

// AddVariable adds the value of a variable whose name suggests a secret, and the passwords inside the value of any variable.
func (s *Set) AddVariable(name, value string) {
	if isSecretName(name) {
		s.Add(value)
	}
	if webhook.MatchString(name) || webhook.MatchString(value) {
		s.addWebhook(value)
	}
	s.AddPasswordsIn(value)
}

var (
	// wordOfCommand matches a word of a shell, with the spaces inside its quotes.
	wordOfCommand = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	nameOfSetting = regexp.MustCompile(`^[\w.-]+$`)
	quotedWord    = regexp.MustCompile(`^(?:"([^"]*)"|'([^']*)')$`)
)

// AddCommand adds the secrets in the options and the variables of a command, as in `API_KEY=... client -db-pass ...`.
func (s *Set) AddCommand(text string) {
	s.AddPasswordsIn(text)

	words := wordOfCommand.FindAllString(text, -1)
	for i, word := range words {
		if script := quotedWord.FindStringSubmatch(word); script != nil { // as after sh -c
			s.AddCommand(script[1] + script[2])
			continue
		}

		isOption := strings.HasPrefix(word, "-")
		name, value, hasValue := strings.Cut(word, "=")
		if !hasValue && isOption && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
			value = words[i+1]
		}

		value = strings.Trim(value, `"'`)
		isCount := isOption && strings.Trim(value, "0123456789") == "" // as in --max-keys 100000
		if nameOfSetting.MatchString(name) && !isCount && !strings.HasPrefix(value, "$") {
			s.AddVariable(name, value)
		}
	}
}

// addWebhook adds the tokens of a URL by themselves, because a client may log only the path. A URL without TLS is mostly that of another
// service of the project, and stays readable otherwise.
func (s *Set) addWebhook(text string) {
	address, err := url.Parse(text)
	if err != nil || address.Host == "" || address.RequestURI() == "/" {
		return
	}

	if address.Scheme == "https" {
		s.Add(text)
	}
	for _, part := range partOfPath.FindAllString(address.RequestURI(), -1) {
		if !wordsOfRoute.MatchString(part) {
			s.Add(part)
		}
	}
}

// AddPasswordsIn adds the passwords in a text such as postgres://app:PASSWORD@db or --password=PASSWORD.
func (s *Set) AddPasswordsIn(text string) {
	for _, pattern := range passwordsInText {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			s.addPassword(match[1])
		}
	}

	for _, match := range parameter.FindAllStringSubmatch(text, -1) {
		isKeyOfData := match[2] == "key" || match[1] == "key" && match[4] != "" // as in {"key": "order-17"} and ?key=orders/{key}
		if isSecretName(match[1]+match[2]) && !isKeyOfData {
			s.addPassword(match[3])
		}
	}

	for _, match := range tokenInURL.FindAllStringSubmatch(text, -1) {
		if takesToken.MatchString(match[1]) || !userName.MatchString(match[2]) {
			s.addPassword(match[2])
		}
	}
}

func (s *Set) addPassword(password string) {
	if strings.HasPrefix(password, "$") { // a shell in the container will replace it
		return
	}
	s.Add(password)

	decoded, err := url.PathUnescape(password)
	if err == nil {
		s.Add(decoded)
	}
}

// Add adds each line of a secret, also in the forms that it has in a URL and in JSON.
func (s *Set) Add(secret string) {
	for _, line := range strings.FieldsFunc(secret, func(r rune) bool { return r == '\r' || r == '\n' }) {
		line = strings.TrimSpace(line)
		if len(line) < lengthMin || ordinaryWord.MatchString(line) || pathOfSecret.MatchString(line) {
			continue
		}

		s.remember(line)
		s.remember(url.QueryEscape(line))
		s.remember(url.PathEscape(line))
		s.remember(url.User(line).String())
		for _, quoted := range []string{inJSON(line, true), inJSON(line, false)} {
			s.remember(quoted)
			s.remember(strings.ReplaceAll(quoted, "\ufffd", `\ufffd`)) // a byte that is not UTF-8, as Go 1.26 and older write it
		}
	}
}

func inJSON(text string, escapeHTML bool) string {
	var quoted strings.Builder
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(escapeHTML)
	_ = encoder.Encode(text) // cannot fail for a string

	return strings.TrimSuffix(quoted.String()[1:], "\"\n")
}
