package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/cli/cli/config"
	dockercontext "github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// ErrUnavailable means that no Docker engine answered, or that its API is too old.
var ErrUnavailable = errors.New("no Docker daemon responded")

// pingTimeout limits the wait for an engine that accepts a connection and does not answer.
const pingTimeout = 5 * time.Second

// withEngine connects to the engine, calls `do` with the connection, and then closes the connection.
func withEngine[T any](ctx context.Context, do func(*engine) (T, error)) (result T, err error) {
	e, err := connect(ctx)
	if err != nil {
		return result, err
	}
	result, err = do(e)
	return result, errors.Join(err, e.close())
}

// onEngine is withEngine for a function without a result.
func onEngine(ctx context.Context, do func(*engine) error) error {
	_, err := withEngine(ctx, func(e *engine) (any, error) { return nil, do(e) })
	return err
}

// Available returns nil if a Docker engine answers. The error names the engines that were tried.
func Available(ctx context.Context) error {
	return onEngine(ctx, func(*engine) error { return nil })
}

// Local reports whether the Docker engine runs on this machine.
func Local(ctx context.Context) bool {
	local, err := withEngine(ctx, func(e *engine) (bool, error) { return e.local, nil })
	return err == nil && local
}

type Description struct {
	Version, API                string // API is the newest version that the engine supports
	CgroupVersion, CgroupDriver string
	Root                        string // the directory with the data of the engine
	Arch                        string // the processor of its containers, as in GOARCH
	Kernel                      string // the release of its kernel, as uname -r prints it
}

// Describe returns the versions and settings of the engine. The error is ErrUnavailable if the engine's API is too old for the
// lab.
func Describe(ctx context.Context) (Description, error) {
	return withEngine(ctx, func(e *engine) (Description, error) {
		version, err1 := e.api.ServerVersion(ctx, client.ServerVersionOptions{})
		machine, err2 := e.api.Info(ctx, client.InfoOptions{})
		if err := errors.Join(err1, err2); err != nil {
			return Description{}, fmt.Errorf("docker: describe the daemon: %w", err)
		}
		return Description{version.Version, version.APIVersion, machine.Info.CgroupVersion, machine.Info.CgroupDriver,
			machine.Info.DockerRootDir, version.Arch, machine.Info.KernelVersion}, nil
	})
}

type engine struct {
	host  string
	local bool // the connection uses a unix socket, so published ports are on this machine
	api   *client.Client

	mu       sync.Mutex
	agents   []*agent                  // see the method `agent`
	sessions map[string]*links.Session // see keepSession
	gates    sync.Map                  // see the method `gate`
	spared   sync.Map                  // its keys are of the type sparedFile
	moving   sync.Mutex                // held while Displace chooses addresses
	podman   atomic.Pointer[bool]      // see isPodman
	exits    atomic.Pointer[exitWatch] // nil before the first call of TakeExits
	closed   atomic.Bool
}

// addressable reports whether this machine can connect to the IP addresses of containers. This is impossible if the engine is
// rootless, or runs in a virtual machine like Docker Desktop.
func (e *engine) addressable(ctx context.Context) bool {
	found, err := e.api.Info(ctx, client.InfoOptions{})
	return err == nil && e.local && runtime.GOOS == "linux" && found.Info.OperatingSystem != "Docker Desktop" &&
		!slices.Contains(found.Info.SecurityOptions, "name=rootless")
}

func (e *engine) publishedHost() string {
	if u, err := url.Parse(e.host); err == nil && !e.local {
		return u.Hostname()
	}
	return "127.0.0.1"
}

// binding lets the engine choose a port at publishedHost.
func (e *engine) binding() network.PortBinding {
	if e.local {
		return network.PortBinding{HostIP: netip.MustParseAddr("127.0.0.1")}
	}
	return network.PortBinding{}
}

func (e *engine) close() error {
	watch := e.exits.Load()
	if watch != nil {
		watch.stop()
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	for _, a := range e.agents {
		a.disconnect()
	}
	for _, s := range e.sessions {
		if s != nil {
			s.Close()
		}
	}
	e.closed.Store(true)
	return e.api.Close()
}

// closeLate releases the connection of a request that comes after close, such as the last probe of a caller's goroutine. The client's
// Close only ends idle connections, and a new request undoes that (closeIdle in net/http).
func (e *engine) closeLate(*http.Response) {
	if e.closed.Load() {
		e.api.Close()
	}
}

type endpoint struct {
	name    string // for errors
	host    string
	options []client.Opt
	tls     map[string]string // the environment variables that stand for the certificates of a context
}

// connect finds the engine as the docker command does: by DOCKER_HOST, DOCKER_CONTEXT or the current context. If the user has
// selected an engine, the default sockets are not tried, so that a run never uses an unexpected machine.
func connect(ctx context.Context) (*engine, error) {
	all, err := endpoints()
	if err != nil {
		return nil, err
	}
	failed := &unavailable{}
	for _, at := range all {
		e, err := ping(ctx, at)
		if err == nil {
			containers.NoteHost(e.host, at.tls)
			return e, nil
		}
		failed.add(at, err)
	}
	if failed.slow {
		return nil, fmt.Errorf("%w: %w", failed, control.ErrEnvironment)
	}
	return nil, failed
}

func endpoints() ([]endpoint, error) {
	if host := containers.ChosenHost(); host != "" {
		if !strings.HasPrefix(host, sshScheme) {
			return []endpoint{{name: host, host: host, options: []client.Opt{client.FromEnv}}}, nil
		}

		var remote dockercontext.Endpoint // it calls ssh, which client.FromEnv does not
		remote.Host = host
		options, err := remote.ClientOpts()
		if err != nil {
			return nil, fmt.Errorf("docker: DOCKER_HOST: %w", err)
		}
		return []endpoint{{name: host, host: host, options: options}}, nil
	}

	name := os.Getenv("DOCKER_CONTEXT")
	if name == "" {
		name = config.LoadDefaultConfigFile(io.Discard).CurrentContext
	}
	if name != "" && name != "default" {
		at, err := fromContext(name)
		if err != nil {
			return nil, fmt.Errorf("docker: context %q: %w: choose another with `docker context use`, or set DOCKER_HOST", name, err)
		}
		return []endpoint{at}, nil
	}

	home, _ := os.UserHomeDir()
	runtimeDir := os.Getenv("XDG_RUNTIME_DIR")
	all := []endpoint{{name: client.DefaultDockerHost, host: client.DefaultDockerHost}}
	for _, socket := range []string{
		filepath.Join(runtimeDir, "docker.sock"), // rootless
		filepath.Join(home, ".docker", "run", "docker.sock"),
		filepath.Join(home, ".docker", "desktop", "docker.sock"),
		filepath.Join(home, ".orbstack", "run", "docker.sock"),
		filepath.Join(home, ".colima", "default", "docker.sock"),
		filepath.Join(runtimeDir, "podman", "podman.sock"),
		"/run/podman/podman.sock",
	} {
		if _, err := os.Stat(socket); err == nil && filepath.IsAbs(socket) {
			all = append(all, endpoint{name: "unix://" + socket, host: "unix://" + socket})
		}
	}
	return all, nil
}

// fromContext reads a context that `docker context create` has saved.
func fromContext(name string) (endpoint, error) {
	contexts := store.New(config.ContextStoreDir(), store.NewConfig(func() any { return &map[string]any{} },
		store.EndpointTypeGetter(dockercontext.DockerEndpoint, func() any { return &dockercontext.EndpointMeta{} })))
	metadata, err := contexts.GetMetadata(name)
	if err != nil {
		return endpoint{}, err
	}
	meta, err := dockercontext.EndpointFromContext(metadata)
	if err != nil {
		return endpoint{}, err
	}
	found, err := dockercontext.WithTLSData(contexts, name, meta)
	if err != nil {
		return endpoint{}, err
	}

	tls := map[string]string{}
	if found.TLSData != nil {
		tls[client.EnvOverrideCertPath] = filepath.Join(contexts.GetStorageInfo(name).TLSPath, dockercontext.DockerEndpoint)
		if !found.SkipTLSVerify {
			tls[client.EnvTLSVerify] = "1"
		}
	}

	options, err := found.ClientOpts()
	return endpoint{fmt.Sprintf("%s of context %s", found.Host, name), found.Host, options, tls}, err
}

func ping(ctx context.Context, at endpoint) (*engine, error) {
	options := at.options
	if options == nil {
		options = []client.Opt{client.WithHost(at.host), client.WithAPIVersionFromEnv()}
	}
	e := &engine{host: at.host}
	api, err := client.New(append(options, client.WithHTTPResponseHook(e.closeLate))...)
	if err != nil {
		return nil, err
	}
	e.api = api

	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	_, err = api.Ping(ctx, client.PingOptions{NegotiateAPIVersion: true})
	if version := os.Getenv("DOCKER_API_VERSION"); err == nil && version != "" {
		// A ping succeeds even if the engine does not support the version in DOCKER_API_VERSION. ServerVersion then returns an
		// error.
		if _, err = api.ServerVersion(ctx, client.ServerVersionOptions{}); err != nil {
			err = fmt.Errorf("%s: unset DOCKER_API_VERSION (now %s)", reason(err), version)
		}
	}
	if err != nil {
		api.Close()
		return nil, err
	}

	e.local = isLocal(at.host)
	return e, nil
}

func isLocal(host string) bool {
	return strings.HasPrefix(host, "unix:") || strings.HasPrefix(host, "npipe:")
}

// reason returns the innermost error, because the Docker client repeats the text of this error at each level of wrapping.
func reason(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "no answer in time"
	}
	for next := err; next != nil; next = errors.Unwrap(next) {
		err = next
	}
	return err.Error()
}

// late wraps control.ErrEnvironment around the error of an engine that did not answer in time.
func late(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || client.IsErrConnectionFailed(err) {
		return fmt.Errorf("%w: %w", control.ErrEnvironment, err)
	}
	return err
}

const sshScheme = "ssh://"

func (e *engine) overSSH() bool { return strings.HasPrefix(e.host, sshScheme) }

// Clients would need the published ports of the other machine, to which ssh gives no way.
var errSSH = fmt.Errorf("docker: the lab cannot create nodes through ssh; run the lab on the Docker host, "+
	"or test a compose project: %w", harness.ErrUnsupported)
