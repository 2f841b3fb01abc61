package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"raftlab/harness/systems/folder"
	"raftlab/internal/overlay"
)

// machines reads the services of the folder, without Docker.
func (p *Plan) machines() (all []overlay.Machine, err error) {
	f := p.adapter.folder
	logrus.SetLevel(logrus.ErrorLevel) // the loader warns about the field `version`
	options, err := cli.NewProjectOptions([]string{folder.Find(f.Dir)}, cli.WithName("virtual"), cli.WithEnv(f.Env()), cli.WithOsEnv, cli.WithEnvFiles(), cli.WithDotEnv)
	if err != nil {
		return nil, err
	}
	project, err := options.LoadProject(context.Background())
	if err != nil {
		return nil, err
	}
	services, nodes := project.ServiceNames(), strings.Split(cmp.Or(p.Services, "*"), ",")
	for _, pattern := range nodes {
		if !names(pattern, services) {
			return nil, fmt.Errorf("--nodes: service %q is not in the compose project", pattern)
		}
	}
	for _, name := range services {
		if !slices.ContainsFunc(nodes, func(pattern string) bool { return names(pattern, []string{name}) }) {
			return nil, fmt.Errorf("service %s is not a node, but in virtual time all services run the same program", name)
		}
		m, err := p.machine(project.Services[name])
		if err != nil {
			return nil, fmt.Errorf("service %s: %w", name, err)
		}
		all = append(all, m)
	}
	return all, nil
}

func (p *Plan) machine(s types.ServiceConfig) (m overlay.Machine, err error) {
	switch {
	case s.GetScale() != 1:
		return m, errors.New("virtual time needs one service for each node, and no replicas")
	case s.WorkingDir != "" && !path.IsAbs(s.WorkingDir):
		return m, fmt.Errorf("working_dir %s must be an absolute path", s.WorkingDir)
	case len(s.Tmpfs)+len(s.Configs)+len(s.Secrets)+len(s.VolumesFrom)+len(s.ExtraHosts) > 0:
		return m, errors.New("virtual time does not have tmpfs, configs, secrets, volumes_from and extra_hosts")
	}
	m = overlay.Machine{Name: s.Name, Hostname: s.Hostname, WorkDir: s.WorkingDir, Aliases: []string{s.ContainerName}, Files: map[string][]byte{}}
	for _, name := range slices.Sorted(maps.Keys(s.Networks)) {
		if network := s.Networks[name]; network != nil && network.Ipv4Address != "" {
			return m, errors.New("virtual time chooses the addresses, so use names instead of ipv4_address")
		} else if network != nil {
			m.Aliases = append(m.Aliases, network.Aliases...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Environment)) {
		if value := s.Environment[name]; value != nil {
			m.Env = append(m.Env, name+"="+*value)
		}
	}
	for _, v := range s.Volumes {
		if err := mount(&m, v); err != nil {
			return m, err
		}
	}
	if m.Port, err = p.portOf(s); err != nil {
		return m, err
	}
	m.Args, err = commandLine(s, programName(p.Go))
	return m, err
}

// programName returns the name that go install gives to the program of a package.
func programName(pkg string) string {
	pkg, _, _ = strings.Cut(pkg, "@")
	if _, err := strconv.Atoi(strings.TrimPrefix(path.Base(pkg), "v")); err == nil {
		pkg = path.Dir(pkg)
	}
	return cmp.Or(strings.Trim(path.Base(pkg), "./"), "node")
}

// commandLine returns the words with which a service starts its program. The image is not known, so without an entrypoint in the service, a
// command names the program only if it begins with an absolute path, or with the name of the program.
func commandLine(s types.ServiceConfig, program string) ([]string, error) {
	words := slices.Concat(s.Entrypoint, s.Command)
	if len(words) > 0 && (path.Ext(words[0]) == ".sh" || slices.Contains([]string{"sh", "bash", "ash"}, path.Base(words[0]))) {
		return nil, fmt.Errorf("virtual time has no shell for %s; let the command start the program itself", words[0])
	}
	if len(s.Entrypoint) == 0 && (len(words) == 0 || !path.IsAbs(words[0]) && path.Clean(words[0]) != program) {
		words = append([]string{program}, words...)
	}
	return words, nil
}

// mount adds a volume. Each run begins with empty volumes, so only files and read-only directories of the host are copied.
func mount(m *overlay.Machine, v types.ServiceVolumeConfig) error {
	target := path.Join("/", v.Target)
	info, err := os.Stat(v.Source)
	switch {
	case v.Source == "" && strings.Index(v.Target, ":/") == 1: // isWindowsDrive in format/volume.go of compose-go, on every system
		return fmt.Errorf("the volume %s is read as a path on a drive of Windows; give it a name of two letters or more", v.Target)
	case v.Type == types.VolumeTypeVolume, v.Type == types.VolumeTypeBind && !v.ReadOnly && (err != nil || info.IsDir()):
		m.Dirs = append(m.Dirs, target)
		return nil
	case v.Type != types.VolumeTypeBind:
		return fmt.Errorf("virtual time has no volume of the type %s", v.Type)
	case err != nil:
		return err
	case info.Mode().IsRegular():
		m.Files[target], err = os.ReadFile(v.Source)
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is neither a file nor a directory", v.Source)
	}
	m.Dirs = append(m.Dirs, target)
	return fs.WalkDir(os.DirFS(v.Source), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return mount(m, types.ServiceVolumeConfig{Type: v.Type, ReadOnly: true, Source: filepath.Join(v.Source, name), Target: path.Join(target, name)})
	})
}

// portOf returns the port at which clients reach a service.
func (p *Plan) portOf(s types.ServiceConfig) (int, error) {
	if p.Ports != "" {
		ports, _ := portsOf(p.Ports) // the flag has checked the text
		for _, pattern := range slices.Sorted(maps.Keys(ports)) {
			if names(pattern, []string{s.Name}) {
				return ports[pattern], nil
			}
		}
	}
	if p.Port != 0 {
		return p.Port, nil
	}
	var ports []int
	for _, published := range s.Ports {
		ports = append(ports, int(published.Target))
	}
	for _, exposed := range s.Expose {
		if port, err := strconv.Atoi(strings.TrimSuffix(exposed, "/tcp")); err == nil {
			ports = append(ports, port)
		}
	}
	if slices.Sort(ports); len(slices.Compact(ports)) != 1 {
		return 0, errors.New("it has no port or several, so name the one for clients with --port")
	}
	return ports[0], nil
}
