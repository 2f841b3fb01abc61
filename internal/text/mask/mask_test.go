package mask

import (
	"strings"
	"testing"
)

func TestTheValuesOfSecretVariablesBecomeStars(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, value, logged, want string }{
		{"PGPASSWORD", "first-4711", "a first-4711 b first-4711", "a ********** b **********"},
		{"SECRET_KEY_BASE", "0123abcd", "0123abcd", "********"},
		{"api_token", "a b&c/d", "?t=a+b%26c%2Fd", "?t=***********"},
		{"MYSQL_PWD", `say "x"`, `{"p":"say \"x\""}`, `{"p":"*********"}`},
		{"DB_PASSWORD", "caf\xe9-1", `{"p":"caf\ufffd-1"}`, `{"p":"***********"}`},
		{"TLS_KEY", "line-one\r\nline-two\n", "line-two", "********"},
		{"DATABASE_URL", "postgres://app:in%40url@db/shop", "app in@url db/shop", "app ****** db/shop"},
		{"BROKERS", "amqp://a:broker-1@x,amqp://a:broker-2@y", "broker-1 broker-2", "******** ********"},
		{"DSN", "host=db password=in-list user=app", "in-list", "*******"},
		{"FLAGS", "--requirepass after-option", "after-option", "************"},
		{"SENTRY_DSN", "https://9f86d081@sentry/1", "key 9f86d081", "key ********"},
		{"NATS_URL", "nats://bus-word@a,nats://other-word@b", "bus-word other-word", "******** **********"},
		{"PAY_URL", "grpc://sk_4eC39:@pay", "sk_4eC39", "********"},
		{"SLACK_WEBHOOK_URL", "https://chat/T1/b2", "POST https://chat/T1/b2", "POST ******************"},
		{"ALERTS", "https://hooks.chat/services/madeUp0123456789", "url: /services/madeUp0123456789", "url: /services/****************"},

		{"PAID_WEBHOOK", "http://api/hooks/payment-succeeded", "http://api/hooks/payment-succeeded", "http://api/hooks/payment-succeeded"},
		{"DATABASE_URL", "postgres://shop_admin@db/shop", "shop_admin", "shop_admin"},
		{"PAGE", "https://web-site?to=a@b", "web-site?to=a", "web-site?to=a"},
		{"POSTGRES_PASSWORD", "postgres", "postgres is ready", "postgres is ready"},
		{"ALLOW_EMPTY_PASSWORD", "1", "1 error", "1 error"},
		{"DB_PASSWORD_FILE", "/run/secrets/db", "/run/secrets/db", "/run/secrets/db"},
		{"TLS_KEY", "/certs/n.key", "/certs/n.key", "/certs/n.key"},
		{"FLAGS", "--tls-key=/run/secrets/tls", "/run/secrets/tls", "/run/secrets/tls"},
		{"API_KEY", "/made/Up4711", "/made/Up4711", "************"},
		{"KEYCLOAK_HOST", "login-server", "login-server", "login-server"},
		{"PWD", "/home/shop", "/home/shop", "/home/shop"},
	} {
		AddVariable(c.name, c.value)
		got := Text(c.logged)
		if got != c.want {
			t.Errorf("with %s=%q, %q becomes %q, want %q", c.name, c.value, c.logged, got, c.want)
		}
	}
}

func TestTheSecretsOfACommandBecomeStars(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"client -db-pass made-up1 -v":                  "client -db-pass ******** -v",
		"env DB_PASS=made-up1 client":                  "env DB_PASS=******** client",
		`sh -c 'client --api-key "made up1"'`:          `sh -c 'client --api-key "********"'`,
		"curl -H 'Authorization: Bearer madeUp123456'": "curl -H 'Authorization: Bearer ************'",
		"curl --user admin:made/up1 http://api/":       "curl --user admin:******** http://api/",
		"curl -u admin:/made+up1 http://api/":          "curl -u admin:********* http://api/",

		"client --max-keys 100000 --token-file my-token": "client --max-keys 100000 --token-file my-token",
		"client -u http://api:8000/orders":               "client -u http://api:8000/orders",
		"curl http://n1/keys/a?level=strongest":          "curl http://n1/keys/a?level=strongest",
	} {
		var secrets Set
		secrets.AddCommand(command)
		if got := secrets.Text(command); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestNoPartOfTwoOverlappingSecretsStays(t *testing.T) {
	t.Parallel()
	Add("left-shared")
	Add("shared-right")

	got := Text("left-shared-right")
	if strings.Trim(got, "*") != "" {
		t.Errorf("got %q, want only stars", got)
	}
}

func TestAWriterMasksASecretThatArrivesInPieces(t *testing.T) {
	t.Parallel()
	Add("in-pieces")

	var got strings.Builder
	w := NewWriter(&got)
	for _, piece := range []string{"a in-", "pieces\nb in-pie", "ces"} {
		_, _ = w.Write([]byte(piece)) // a Builder cannot fail
	}
	_ = w.Flush()

	if got.String() != "a *********\nb *********" {
		t.Errorf("got %q, want stars in both lines", got.String())
	}
}

func TestPlainTextHasNoColourCodes(t *testing.T) {
	t.Parallel()
	got := Plain("\x1b[1;31mERROR\x1b[0m no space\x1b[K")
	if got != "ERROR no space" {
		t.Errorf("got %q", got)
	}
}

func TestAParameterIsASecretByTheRuleForVariables(t *testing.T) {
	for request, isSecret := range map[string]bool{
		"GET /kv/{key}?apikey=made-up-4711":                  true,
		"GET /get?key={key}&Auth=made-up-4711&x=1":           true,
		"POST /set accessKey=made-up-4711&value={value}":     true,
		`POST /set {"apiKey":"made-up-4711","key":"{key}"}`:  true,
		"GET /get?key=made-up/{key}":                         false,
		"GET /kv/{key}?bucket=made-up-4711":                  false,
		"GET /kv/{key}?key_prefix=made-up-4711":              false,
		`POST /set {"key":"made-up-4711","value":"{value}"}`: false,
	} {
		var s Set
		s.AddPasswordsIn(request)
		if got := s.Text(request); strings.Contains(got, "made-up") == isSecret || strings.Contains(got, "={*") {
			t.Errorf("got %s", got)
		}
	}
}
