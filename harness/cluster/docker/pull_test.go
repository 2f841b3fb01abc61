package docker

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"

	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// serveKVD starts a registry on loopback that has kvd as the image store:1, for the user ann with the password secret. It returns its
// address. The routes are those of "Pull" in the OCI Distribution Specification; an engine accepts plain HTTP on loopback.
func serveKVD(t *testing.T) string {
	needDocker(t)
	e, err := connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer e.close()
	if e.distant(t.Context()) || !e.addressable(t.Context()) {
		testenv.Require(t, errors.New("the engine does not share the loopback of this test"))
	}

	_, program := fileIn(t, e, image, "/kvd")
	layer, err := archive(file{"kvd", 0o755, []byte(program)})
	if err != nil {
		t.Fatal(err)
	}

	blobs := map[string][]byte{}
	add := func(blob []byte) string {
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256(blob))
		blobs[digest] = blob
		return digest
	}
	settings := fmt.Appendf(nil, `{"architecture":%q,"os":"linux","config":{"Entrypoint":["/kvd"]},"rootfs":{"type":"layers","diff_ids":[%q]}}`,
		runtime.GOARCH, add(layer))
	const manifestType = "application/vnd.oci.image.manifest.v1+json"
	blobs["1"] = fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":%q,
		"config":{"mediaType":"application/vnd.oci.image.config.v1+json","size":%d,"digest":%q},
		"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar","size":%d,"digest":%q}]}`,
		manifestType, len(settings), add(settings), len(layer), add(layer))
	add(blobs["1"])

	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		blob, exists := blobs[path.Base(r.URL.Path)]
		switch {
		case user != "ann" || password != "secret":
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/v2/":
		case exists:
			w.Header().Set("Content-Type", manifestType)
			w.Header().Set("Content-Length", fmt.Sprint(len(blob)))
			w.Write(blob)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(registry.Close)
	return registry.Listener.Addr().String()
}

func logIn(t *testing.T, registry string) {
	dir := t.TempDir()
	login := fmt.Sprintf(`{"auths":{%q:{"auth":%q}}}`, registry, base64.StdEncoding.EncodeToString([]byte("ann:secret")))
	if err := os.WriteFile(filepath.Join(dir, "config.json"), []byte(login), 0o600); err != nil {
		t.Fatal(err)
	}

	t.Setenv("DOCKER_CONFIG", dir)
}

func TestAMissingImageIsPulledWithTheLoginOfTheUser(t *testing.T) {
	registry := serveKVD(t)
	logIn(t, registry)
	name := registry + "/store:1"
	defer RemoveImage(context.Background(), name)

	c, err := Start(t.Context(), kvdtest.New(name, ""), Options{Nodes: 1, RunID: fmt.Sprintf("test-%d-pull", os.Getpid()), AgentImage: image})

	if err != nil {
		t.Fatalf("the node has not become ready: %v", err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAPullThatFailsNamesTheImage(t *testing.T) {
	registry := serveKVD(t)
	logIn(t, registry)
	name := registry + "/store:2"

	err := Backend{}.Prepare(t.Context(), kvdtest.New(name, ""))

	if !errors.As(err, new(ImageMissing)) || !strings.Contains(err.Error(), "docker: pull "+name) {
		t.Errorf("Prepare returned %v, want ImageMissing and the error of the pull", err)
	}
}

// pullsFor returns the images that an engine without images is asked to pull.
func pullsFor(t *testing.T, name, hubPrefix string) (pulls []string) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	api, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.44"))
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()

	(&engine{api: api}).obtainImage(t.Context(), name, testcontainers.ContainerRequest{}, hubPrefix, func(_ context.Context, image string) error {
		pulls = append(pulls, image)
		return nil
	})
	return pulls
}

func TestNoRegistryIsAskedForAnImageOfTheLab(t *testing.T) {
	for _, name := range []string{
		labImage, "raftlab/agent:1", "docker.io/raftlab/etcd:dev", "index.docker.io/raftlab/node", "raftlab.invalid/copy:1", "raftlab-test/kvd",
		"raftlab", "sha256:" + strings.Repeat("ab", 32),
	} {
		pulls := slices.Concat(pullsFor(t, name, ""), pullsFor(t, name, "mirror.invalid"))
		if len(pulls) > 0 {
			t.Errorf("for %s, the lab has pulled %q", name, pulls)
		}
	}
}

func TestThePrefixOfAMirrorAppliesOnlyToDockerHub(t *testing.T) {
	for name, want := range map[string]string{
		"you/store":                    "mirror.invalid/you/store",
		"own.invalid/raftlab/node:lab": "own.invalid/raftlab/node:lab",
	} {
		pulls := pullsFor(t, name, "mirror.invalid")
		if !slices.Equal(pulls, []string{want}) {
			t.Errorf("for %s, the lab has pulled %q, want %s", name, pulls, want)
		}
	}
}
