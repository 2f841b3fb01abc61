package compose

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
)

const ordinary = `
name: shop
services:
  api:
    build: .
    container_name: shop-api
    ports: ["8080:80", "9090:80"]
    environment: {PRICE: $$5}
    volumes: [".:/app", "./app.conf:/etc/app.conf", "/sys:/host/sys", "old:/old"]
  proxy:
    image: nginx
    volumes: [".:/static:ro", "./conf:/conf:ro"]
  debug: {image: busybox, profiles: [debug]}
volumes:
  old: {external: true}
networks:
  default: {name: shared, external: true}
`

// anyCopy is the name of the projects that `load` returns.
const anyCopy = "raftlab-any-copy"

func load(t *testing.T, path, text string) *types.Project {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	project, err := composefile.Source{Files: []string{path}, Env: []string{"COMPOSE_PROJECT_NAME=" + anyCopy}}.Load(t.Context())
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return project
}

func TestAPrivateCopySharesNothingThatItCanChange(t *testing.T) {
	t.Parallel()
	dir, temp := t.TempDir(), t.TempDir()
	os.Mkdir(filepath.Join(dir, "conf"), 0o755)
	os.WriteFile(filepath.Join(dir, "app.conf"), []byte("setting"), 0o644)
	p := &privateCopy{project: load(t, filepath.Join(dir, "compose.yaml"), ordinary), name: "copy", dir: temp, local: true,
		run: filepath.Join(dir, "out", "1")}
	os.Mkdir(filepath.Join(dir, "out"), 0o755)
	text, err := p.fileFor(ordinary)
	if err != nil {
		t.Fatal(err)
	}
	copied := load(t, filepath.Join(temp, "compose.yaml"), string(text))
	api, proxy := copied.Services["api"], copied.Services["proxy"]
	ownsResources := strings.HasPrefix(copied.Volumes["old"].Name, anyCopy) && strings.HasPrefix(copied.Networks["default"].Name, anyCopy)
	if !ownsResources || api.ContainerName != "" || api.Ports[0].Published != "" {
		t.Errorf("the copy has a name or a port of the project:\n%s", text)
	}
	for _, m := range slices.Concat(api.Volumes, proxy.Volumes) {
		if m.Type == types.VolumeTypeBind && !m.ReadOnly && !strings.HasPrefix(m.Source, temp) {
			t.Errorf("the copy can write to %s", m.Source)
		}
	}
	if api.Volumes[0].Source != proxy.Volumes[0].Source || !proxy.Volumes[0].ReadOnly {
		t.Errorf("the services no longer share their directory: %v and %v", api.Volumes[0], proxy.Volumes[0])
	}
	if len(p.copies) != 2 || p.copies[0].Dir != dir || !slices.Equal(p.copies[0].Without, []string{"conf", "out"}) {
		t.Errorf("the lab copies %+v", p.copies)
	}
	if !slices.Contains(api.Networks["default"].Aliases, "shop-api") || *api.Environment["PRICE"] != "$5" ||
		len(copied.AllServices()) != 2 {
		t.Errorf("the copy is another project:\n%s", text)
	}
}

// fileFor returns the compose file of the copy, as makePrivate writes it.
func (p *privateCopy) fileFor(config string) ([]byte, error) {
	if err := p.decide(); err != nil {
		return nil, err
	}
	if err := p.copyFiles(context.Background(), docker.Adoption{}); err != nil {
		return nil, err
	}
	return p.rewrite(config)
}

// privateOf returns the copy of a project in dir.
func privateOf(t *testing.T, dir, text string) (*types.Project, error) {
	t.Helper()
	p := &privateCopy{project: load(t, filepath.Join(dir, "compose.yaml"), text), name: "copy", dir: t.TempDir(), local: true}
	rewritten, err := p.fileFor(text)
	if err != nil {
		return nil, err
	}
	return load(t, filepath.Join(p.dir, "compose.yaml"), string(rewritten)), nil
}

func TestAServiceThatCouldChangeOtherContainersIsRefused(t *testing.T) {
	t.Parallel()
	for field, want := range map[string]string{
		`volumes: ["./docker.sock:/var/run/docker.sock"]`:       "socket",
		`volumes: ["./docker.sock:/var/run/docker.sock:ro"]`:    "socket",
		`volumes: ["./db.sock:/db.sock:ro"]`:                    "socket",
		`devices: ["/dev/made-up-disk:/dev/disk"]`:              "device",
		`devices: ["/dev/made-up-disk:/dev/disk:r", /dev/fuse]`: "",
		`pid: "container:other"`:                                "outside the project",
		`ipc: "container:other"`:                                "outside the project",
		`use_api_socket: true`:                                  "socket",
		`volumes_from: ["container:shop-data"]`:                 "volumes of",
		`network_mode: shop_default`:                            "network_mode",
		`network_mode: host`:                                    "host network",
		`network_mode: "container:vpn"`:                         "outside the project",
		`network_mode: bridge`:                                  "",
		`network_mode: "pasta:--map-gw"`:                        "network_mode",
		`network_mode: none`:                                    "",
	} {
		_, err := privateOf(t, t.TempDir(), "services: {api: {image: api, "+field+"}}")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives the error %v, want %q", field, err, want)
		}
	}
}

// mountAt returns the mount of a service at a path, or the zero value.
func mountAt(p *types.Project, service, target string) (found types.ServiceVolumeConfig) {
	for _, m := range p.Services[service].Volumes {
		if m.Target == target {
			found = m
		}
	}
	return found
}

func TestServicesStillShareADirectoryBelowAnotherMount(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	os.Mkdir(filepath.Join(dir, "static"), 0o755)
	copied, err := privateOf(t, dir, `
services:
  api: {image: api, volumes: [".:/app", "/app/cache"]}
  worker: {image: api, volumes: ["./uploads:/uploads", "./cache:/cache"]}
  proxy: {image: nginx, volumes: ["./static:/static:ro"]}`)
	if err != nil {
		t.Fatal(err)
	}
	for service, target := range map[string]string{"worker": "/uploads", "proxy": "/static"} {
		own, other := mountAt(copied, "api", "/app"+target), mountAt(copied, service, target)
		if own.Type != types.VolumeTypeVolume || own.Source != other.Source || own.ReadOnly {
			t.Errorf("api writes to %v, but %s reads %v", own, service, other)
		}
	}
	if m := mountAt(copied, "api", "/app/cache"); m.Source != "" {
		t.Errorf("%v has replaced the volume of api", m)
	}
}

func TestAReadOnlyMountInsideAWritableOneIsNotCopied(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	os.Mkdir(filepath.Join(dir, "media"), 0o755)
	copied, err := privateOf(t, dir, `services: {api: {image: api, volumes: [".:/app", "./media:/app/media:ro"]}}`)
	if err != nil {
		t.Fatal(err)
	}
	if m := mountAt(copied, "api", "/app/media"); m.Type != types.VolumeTypeBind || !m.ReadOnly {
		t.Errorf("the copy mounts %v", m)
	}
}

func TestACopyKeepsThePortsThatItsFileExposesApartFromThoseOfTheImage(t *testing.T) {
	t.Parallel()
	copied, err := privateOf(t, t.TempDir(), `services: {api: {image: api, expose: [8080, 53/udp, 9090/tcp]}}`)
	if err != nil {
		t.Fatal(err)
	}
	label := copied.Services["api"].Labels[containers.DeclaredLabel]
	if got := containers.TCPPorts(strings.Fields(label)); !slices.Equal(got, []int{8080, 9090}) {
		t.Errorf("the label %q has the ports %v", label, got)
	}
}

func TestAWritablePlaceOfTheMachineBecomesAVolume(t *testing.T) {
	t.Parallel()
	for _, place := range []string{"/var/run/postgresql", "/tmp", "/dev/shm", "/run/media/ann/disk/shop"} {
		copied, err := privateOf(t, t.TempDir(), "services: {api: {image: api, volumes: ['"+place+":/place']}}")
		if err != nil {
			t.Fatal(err)
		}
		if m := mountAt(copied, "api", "/place"); m.Type != types.VolumeTypeVolume || m.ReadOnly {
			t.Errorf("%s becomes %v", place, m)
		}
	}
}

func TestACopyTakesNoAddressesOfTheLocalNetwork(t *testing.T) {
	t.Parallel()
	copied, err := privateOf(t, t.TempDir(), `
services:
  dns: {image: dns, networks: {lan: {ipv4_address: 192.0.2.2}, shared: {ipv4_address: 198.51.100.2}}}
networks:
  lan: {driver: macvlan, ipam: {config: [{subnet: 192.0.2.0/24}]}}
  shared: {external: true}`)
	if err != nil {
		t.Fatal(err)
	}
	if subnets := copied.Networks["lan"].Ipam.Config; len(subnets) > 0 {
		t.Errorf("the copy has the subnet %v", subnets[0])
	}
	for name, n := range copied.Services["dns"].Networks {
		if n != nil && n.Ipv4Address != "" {
			t.Errorf("the copy keeps its address in %s", name)
		}
	}
}

func TestOnlyTraefikKeepsTheSocketOfTheEngine(t *testing.T) {
	t.Parallel()
	for image, stays := range map[string]bool{"traefik:v3.1": true, "containrrr/watchtower": false, "acme/traefik-updater": false} {
		text := "services: {api: {image: api}, tool: {image: '" + image + "', volumes: ['./docker.sock:/var/run/docker.sock:ro']}}"
		copied, err := privateOf(t, t.TempDir(), text)
		if err != nil {
			t.Fatal(err)
		}
		if _, has := copied.Services["tool"]; has != stays {
			t.Errorf("the copy has %s: %v, want %v", image, has, stays)
		}
	}
}

func TestACopyHasNoRightsOverTheMachine(t *testing.T) {
	t.Parallel()
	copied, err := privateOf(t, t.TempDir(),
		"services: {db: {image: db, privileged: true, device_cgroup_rules: ['b 8:* rmw'], cap_add: [NET_ADMIN, cap_sys_time]}}")
	if err != nil {
		t.Fatal(err)
	}

	db := copied.Services["db"]
	if db.Privileged || len(db.DeviceCgroupRules) > 0 || !slices.Equal(db.CapAdd, []string{"NET_ADMIN"}) {
		t.Errorf("the copy has privileged: %v, the rules %q and the capabilities %q", db.Privileged, db.DeviceCgroupRules, db.CapAdd)
	}
}

func TestOnlyAToolThatNothingNeedsIsLeftOut(t *testing.T) {
	t.Parallel()
	const tool = "tool: {image: tool, volumes: ['./docker.sock:/var/run/docker.sock']"
	for services, refused := range map[string]bool{
		tool + "}, api: {image: api}":                     false,
		tool + "}, api: {image: api, depends_on: [tool]}": true,
		tool + ", build: .}, api: {image: api}":           true,
	} {
		text := "services: {" + services + "}"
		p := &privateCopy{project: load(t, filepath.Join(t.TempDir(), "compose.yaml"), text), dir: t.TempDir()}
		copied, err := p.fileFor(text)
		if (err != nil) != refused || strings.Contains(string(copied), "tool") || !refused && len(p.LeftOut) != 1 {
			t.Errorf("%s gives the error %v, the omissions %q and the copy\n%s", services, err, p.LeftOut, copied)
		}
	}
}

func TestAContainerOfTheProjectIsReplacedByItsCopy(t *testing.T) {
	t.Parallel()
	copied, err := privateOf(t, t.TempDir(), `
services:
  vpn: {image: vpn, container_name: my-vpn}
  api: {image: api, network_mode: "container:my-vpn", volumes_from: ["container:my-vpn:ro"]}`)
	if err != nil {
		t.Fatal(err)
	}
	if api := copied.Services["api"]; api.NetworkMode != "service:vpn" || !slices.Equal(api.VolumesFrom, []string{"vpn:ro"}) {
		t.Errorf("the copy has the network %s and the volumes of %q", api.NetworkMode, api.VolumesFrom)
	}
}

func TestACopyMovesNoNameOfAnImage(t *testing.T) {
	t.Parallel()
	const text = `
services:
  api: {image: shop, build: {context: ., tags: ["shop:2"]}}
  worker: {image: "shop:latest"}
  cron: {build: .}
  db: {image: postgres, pull_policy: always}`
	copied, err := privateOf(t, t.TempDir(), text)
	fixed, again := privateOf(t, t.TempDir(), text)
	if err != nil || again != nil {
		t.Fatal(err, again)
	}
	s := copied.Services
	if !strings.HasPrefix(s["api"].Image, projectcopy.Repository) || !strings.HasPrefix(s["cron"].Image, projectcopy.Repository) || len(s["api"].Build.Tags) > 0 ||
		s["db"].Image != "postgres" || s["db"].PullPolicy != "" {
		t.Errorf("the copy can change an image of the user: %+v", s)
	}
	if s["worker"].Image != s["api"].Image || fixed.Services["api"].Image == s["api"].Image {
		t.Errorf("api has %s, worker %s, and api of another folder %s", s["api"].Image, s["worker"].Image, fixed.Services["api"].Image)
	}
}

func TestOnlyAWrittenRestartNoMakesAServiceLookLikeAJob(t *testing.T) {
	t.Parallel()
	for policies, want := range map[[2]string]bool{{"no", ""}: true, {"", "always"}: false, {"", ""}: false, {"no", "no"}: false} {
		own, others := "{image: a, restart: '"+policies[0]+"'}", "{image: a, restart: '"+policies[1]+"'}"
		copied, err := privateOf(t, t.TempDir(), "services: {geodata: "+own+", api: "+others+", db: "+others+"}")
		if err != nil {
			t.Fatal(err)
		}
		if got := copied.Services["geodata"].Labels[containers.OnceLabel] != ""; got != want {
			t.Errorf("with the policies %q, it looks like a job: %v", policies, got)
		}
	}
}

func TestASubnetMovesWithAllItsAddresses(t *testing.T) {
	t.Parallel()
	subnets, spare := []netip.Prefix{netip.MustParsePrefix("10.5.1.0/24")}, []netip.Prefix{netip.MustParsePrefix("172.30.0.0/16")}
	got, _ := moveSubnets("10.5.1.0/24 DB=10.5.1.7:5432 10.5.2.7 110.5.1.7", subnets, spare)
	if want := "172.30.1.0/24 DB=172.30.1.7:5432 10.5.2.7 110.5.1.7"; got != want {
		t.Errorf("the text is %q, want %q", got, want)
	}
	if _, fits := moveSubnets("", []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, spare); fits {
		t.Error("a subnet fits into a smaller range")
	}
}

func TestAServiceWithRestartNoLooksLikeAJobAlthoughAnotherDependsOnIt(t *testing.T) {
	t.Parallel()
	copied, err := privateOf(t, t.TempDir(), "services: {geo: {image: a, restart: 'no'}, api: {image: a, depends_on: [geo]}, db: {image: a}}")
	if err != nil {
		t.Fatal(err)
	}
	if labels := copied.Services["geo"].Labels; labels[containers.OnceLabel] == "" {
		t.Errorf("its labels are %v, want that of a job", labels)
	}
}

func TestOnlyTheSocketOfTheEngineKeepsCopiesFromRunningSideBySide(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{"./docker.sock": "proxy", "./php.sock": ""} {
		text := "services: {api: {image: a}, proxy: {image: a, volumes: ['" + source + ":/run/a.sock:ro']}}"
		if got := engineReader(load(t, filepath.Join(t.TempDir(), "compose.yaml"), text)); got != want {
			t.Errorf("with %s, the service that finds other containers is %q, want %q", source, got, want)
		}
	}
}

func TestAServiceWhoseEndAnotherAwaitsLooksLikeAJob(t *testing.T) {
	t.Parallel()
	const text = "services: {geo: {image: a}, api: {image: a, depends_on: {geo: {condition: service_completed_successfully}}}}"
	copied, err := privateOf(t, t.TempDir(), text)
	if err != nil {
		t.Fatal(err)
	}
	if geo, api := copied.Services["geo"].Labels, copied.Services["api"].Labels; geo[containers.OnceLabel] == "" || api[containers.OnceLabel] != "" {
		t.Errorf("geo has the labels %v, and api %v; want that of a job only at geo", geo, api)
	}
}

func TestAnOptionalDependencyGoesWithItsService(t *testing.T) {
	t.Parallel()
	copied, err := privateOf(t, t.TempDir(), `
services:
  api: {image: a, depends_on: {mail: &optional {condition: service_started, required: false}, monitor: *optional, db: *optional}}
  mail: {image: a, profiles: [dev]}
  monitor: {image: a, network_mode: host}
  db: {image: a}`)
	if err != nil {
		t.Fatal(err)
	}
	if kept := copied.Services["api"].DependsOn; len(kept) != 1 {
		t.Errorf("api depends on %v, want only db", kept)
	}
}

func TestAMountKeepsItsOptionsButTakesNoFilesFromOtherContainers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	os.Mkdir(filepath.Join(dir, "conf"), 0o755)
	copied, err := privateOf(t, dir, `services: {api: {image: a, volumes: ["./conf:/conf:ro,Z", {type: tmpfs, target: /t, tmpfs: {mode: 0o700, size: 4096}}]}}`)
	if err != nil {
		t.Fatal(err)
	}
	if m := mountAt(copied, "api", "/conf"); m.Bind == nil || m.Bind.SELinux != types.SELinuxShared || !m.ReadOnly {
		t.Errorf("./conf becomes %v", m)
	}
	if m := mountAt(copied, "api", "/t"); m.Tmpfs == nil || m.Tmpfs.Mode != 0o700 || m.Tmpfs.Size != 4096 {
		t.Errorf("the tmpfs has the options %+v", m.Tmpfs)
	}
}

func TestTheLimitsNameEachVolumeThatLacksItsData(t *testing.T) {
	t.Parallel()
	p := &privateCopy{local: true, project: load(t, filepath.Join(t.TempDir(), "compose.yaml"), `
services: {db: {image: a, volumes: ["seed:/a", "nas:/b", "own:/c"]}}
volumes: {seed: {external: true}, nas: {driver_opts: {type: nfs, device: ":/b"}}, own: {}, unused: {external: true}}`)}
	err := p.decide()
	if err != nil || len(p.Limits) != 2 || !strings.HasSuffix(p.Limits[0], "volume nas") || !strings.HasSuffix(p.Limits[1], "volume seed") {
		t.Errorf("the limits are %q (error %v), want one for nas and one for seed", p.Limits, err)
	}
}
