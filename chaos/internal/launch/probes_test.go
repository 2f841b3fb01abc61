package launch

import (
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/application"
)

func TestAProbeMustNameAPublishedPortAsItsContainerSeesIt(t *testing.T) {
	var api types.ServiceConfig
	api.Ports = []types.ServicePortConfig{{Published: "8080", Target: 80}}
	project := &types.Project{Services: types.Services{"api": api, "db": {}}}

	for list, want := range map[string]string{
		"api=/up,api:80=/up": "",
		"api:8080=/up":       "api:80=/up",
		"api:81=/up":         "matches no published port",
		"db=/up":             "matches no published port",
	} {
		probes, err := application.ParseProbes(list)
		if err == nil {
			err = checkProbePorts(probes, project)
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives the error %v, want %q", list, err, want)
		}
	}
}
