package docker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/client"
)

// listed is a container in the engine's list, with its settings in one network.
func listed(label, service, settings string) string {
	return fmt.Sprintf(`{"Labels": {%q: %q}, "NetworkSettings": {"Networks": {"net": {%s}}}}`, label, service, settings)
}

func engineThatLists(t *testing.T, all ...string) *engine {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, "[%s]", strings.Join(all, ",")) }))
	t.Cleanup(server.Close)

	api, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { api.Close() })
	return &engine{api: api}
}

const fixedAddress = `"IPAMConfig": {"IPv4Address": "10.0.0.101"}`

func TestTheGuardExemptsOnlyTheAllowedServicesAndTheirLoads(t *testing.T) {
	e := engineThatLists(t, listed(composeService, "api", fixedAddress), listed(labelBeside, "api", `"IPAddress": "10.0.0.2"`),
		listed(composeService, "db", `"IPAddress": "10.0.0.3"`), listed(labelBeside, "db", `"IPAddress": "10.0.0.4"`))

	rules, err := (&hostGuard{allowed: []string{"api"}}).current(t.Context(), e)
	slices.SortFunc(rules.Exempt, netip.Addr.Compare)
	if got := fmt.Sprint(rules.Exempt); err != nil || got != "[10.0.0.2 10.0.0.101]" {
		t.Errorf("%s are exempt, with the error %v", got, err)
	}
}
