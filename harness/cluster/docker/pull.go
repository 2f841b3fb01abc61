package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/distribution/reference"
	"github.com/testcontainers/testcontainers-go"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Prepare pulls the missing images and compiles raftd and the agent, as Start does too. chaos.Test calls it first, so that its StartTimeout need not
// cover them.
func (b Backend) Prepare(ctx context.Context, system harness.System) error {
	b.RunID = "prepare-" + rand.Text()
	if err := b.defaults(); err != nil {
		return err
	}

	e, err := connectForNodes(ctx)
	if err != nil {
		return err
	}
	c := &Cluster{system: system, options: b.Options}
	c.init(e, b.RunID, b.AgentImage, b.AgentPath)
	return errors.Join(c.findImages(ctx), e.close())
}

// obtainImage returns the name under which the engine has an image, and pulls the image if necessary.
func (c *Cluster) obtainImage(ctx context.Context, name string, how testcontainers.ContainerRequest) (string, error) {
	known, isKnown := c.images.Load(name)
	if isKnown {
		return known.(string), nil
	}

	local, err := c.engine.obtainImage(ctx, name, how, testcontainers.ReadConfig().Config.HubImageNamePrefix, pull)
	if err == nil {
		c.images.Store(name, local)
	}
	return local, err
}

// obtainImage follows testcontainers, except that a local image wins over its name with the prefix of a mirror.
func (e *engine) obtainImage(
	ctx context.Context, name string, how testcontainers.ContainerRequest, hubPrefix string, pull func(context.Context, string) error,
) (_ string, err error) {
	if name == labImage {
		return e.raftdImage(ctx, ".")
	}
	if isUnpublished(name) {
		_, err = e.findImage(ctx, name)
		return name, err
	}

	for _, substitutor := range how.ImageSubstitutors {
		name, err = substitutor.Substitute(name)
		if err != nil {
			return "", fmt.Errorf("docker: %s: %w", substitutor.Description(), err)
		}
	}
	remote, err := reference.ParseNormalizedNamed(name)
	if err == nil && hubPrefix != "" && reference.Domain(remote) == hub {
		remote, err = reference.ParseNormalizedNamed(path.Join(hubPrefix, name))
	}
	if err != nil {
		return "", fmt.Errorf("%w: the image %q: %w", control.ErrOption, name, err)
	}

	remoteName := reference.FamiliarString(remote)
	if !how.AlwaysPullImage {
		for _, local := range []string{name, remoteName} {
			_, err = e.findImage(ctx, local)
			if !errors.As(err, new(ImageMissing)) {
				return local, err
			}
		}
	}

	failed := pull(ctx, remoteName)
	_, err = e.findImage(ctx, remoteName) // testcontainers does not notice a download that breaks off
	if failed != nil || err != nil {
		return "", fmt.Errorf("docker: pull %s: %w", remoteName, errors.Join(failed, err))
	}
	return remoteName, nil
}

// exemptFromMirror returns the name under which testcontainers uses a local image. With hub.image.name.prefix, it would look at the mirror
// for any name that doesn't begin with a registry.
func exemptFromMirror(image string) (string, error) {
	if testcontainers.ReadConfig().Config.HubImageNamePrefix == "" {
		return image, nil
	}
	if imageID.MatchString(image) {
		return "", fmt.Errorf("%w: testcontainers would look for the image ID %s at its mirror; give the image a tag", control.ErrOption, image)
	}

	named, err := reference.ParseNormalizedNamed(image)
	if err != nil || reference.Domain(named) != hub {
		return image, err
	}
	return "index." + named.String(), nil // the host name of Docker Hub; testcontainers treats docker.io as no registry
}

const hub = "docker.io"

var (
	ownName = regexp.MustCompile(`^raftlab(\.invalid/|-[^.]*(/|$)|/|$)`)
	imageID = regexp.MustCompile(`^(sha256:[0-9a-f]+|[0-9a-f]{64})$`)
)

// isUnpublished reports whether only a local build gives an image this name. In a registry, anyone could take the names of the lab.
func isUnpublished(image string) bool {
	named, err := reference.ParseNormalizedNamed(image)
	return imageID.MatchString(image) || err == nil && ownName.MatchString(strings.TrimPrefix(reference.FamiliarName(named), "library/"))
}

// pull leaves the credentials to testcontainers, which knows those of `docker login`.
func pull(ctx context.Context, image string) error {
	provider, err := testcontainers.NewDockerProvider()
	if err != nil {
		return err
	}
	defer provider.Close()
	return provider.PullImage(ctx, image)
}
