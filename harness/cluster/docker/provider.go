package docker

import (
	"context"
	"fmt"
	"maps"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"
)

// This file lets testcontainers create a container, and changes no setting of the process. All such settings, such as DOCKER_HOST and
// TESTCONTAINERS_RYUK_DISABLED, would also apply to the user's own containers. The facts are from docker.go of testcontainers-go 0.45.

// create creates a container from an image that the engine has, in the only network of the request.
func (e *engine) create(ctx context.Context, r testcontainers.GenericContainerRequest) (*testcontainers.DockerContainer, error) {
	options := &testcontainers.DockerProviderOptions{GenericProviderOptions: &testcontainers.GenericProviderOptions{Logger: r.Logger}}
	if r.Logger == nil {
		options.Logger = tclog.NewNoopLogger()
	}
	testcontainers.WithDefaultBridgeNetwork(r.Networks[0]).ApplyDockerTo(options) // or it would add a second network

	// NewDockerProvider would search an engine by itself, and knows no contexts of Docker.
	provider := &testcontainers.DockerProvider{DockerProviderOptions: options}
	provider.SetClient(presentImages{e.api})

	// With the label of the session, the user's Ryuk would remove the nodes ten seconds after the user's last container.
	labels := testcontainers.GenericLabels()
	delete(labels, "org.testcontainers.sessionId")
	delete(labels, "org.testcontainers.reap")
	maps.Copy(labels, r.Labels)
	r.Labels = labels
	r.ImageSubstitutors = []testcontainers.ImageSubstitutor{withoutRyuk{}}

	created, err := provider.CreateContainer(ctx, r.ContainerRequest)
	if err != nil {
		return nil, err
	}
	made, ok := created.(*testcontainers.DockerContainer)
	if !ok {
		return nil, fmt.Errorf("testcontainers has returned a %T", created)
	}
	made.Image = r.Image
	return made, nil
}

// withoutRyuk spares a machine without a registry the pull of Ryuk; Sweep removes the leftovers of the lab. The only container for which
// testcontainers starts no Ryuk is one whose image is named like that of Ryuk (isReaperImage). The ConfigModifier of a request must put the
// real name back.
type withoutRyuk struct{}

func (withoutRyuk) Description() string { return "raftlab, which removes its containers without Ryuk" }

func (withoutRyuk) Substitute(string) (string, error) {
	//lint:ignore SA1019 no other exported name follows the version of Ryuk
	return "raftlab.invalid/" + testcontainers.ReaperDefaultImage, nil
}

// presentImages keeps testcontainers from pulling the name that withoutRyuk has made up.
type presentImages struct{ *client.Client }

func (presentImages) ImageInspect(context.Context, string, ...client.ImageInspectOption) (client.ImageInspectResult, error) {
	return client.ImageInspectResult{}, nil
}
