package starter

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func proposalFor(t *testing.T, services string) Proposal {
	t.Helper()
	all, err := Services([]byte("services:" + services))
	if err != nil {
		t.Fatal(err)
	}
	p, err := Propose(all, nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

const shop = `
  api: {build: ., depends_on: [db]}
  worker: {build: ., command: work, environment: {QUEUE: "redis://queue:6379"}}
  db: {image: postgres}
  queue: {image: redis}`

func TestOwnServicesThatUseADatabaseAreAnApplication(t *testing.T) {
	for name, c := range map[string]struct{ services, nodes, unsure string }{
		"a shop": {services: shop},
		"replicas of an API": {services: `
  web1: {image: app, depends_on: [db]}
  web2: {image: app, depends_on: [db]}
  proxy: {image: nginx, depends_on: [web1, web2]}
  db: {image: mysql}`},
		"services of one image": {services: `
  web: {image: app, command: serve, depends_on: [db]}
  worker: {image: app, command: work, depends_on: [web]}
  db: {image: postgres}`},
		"a job": {nodes: "n1,n2", services: `
  n1: &node {image: store, depends_on: {keys: {condition: service_completed_successfully}}}
  n2: *node
  keys: {image: store, command: store keygen}`},
		"two caches": {nodes: "db", services: `
  db: {image: postgres}
  cache: {image: redis}
  queue: {image: redis}`},
		"one image, and nothing connects them": {nodes: "db", services: `
  db: {image: postgres}
  web: {image: app}
  worker: {image: app, command: work}`},
		"a cluster with a user": {nodes: "db1,db2", services: `
  db1: {image: postgres}
  db2: {image: postgres, depends_on: [db1]}
  api: {build: ., depends_on: [db1]}`},
		"a monitor": {nodes: "monitor,node1", unsure: "different commands", services: `
  monitor: {image: pg, command: pg_autoctl create monitor, expose: [5432]}
  node1: {image: pg, command: pg_autoctl create postgres --monitor monitor, expose: [5432]}`},
		"a worker without a port": {nodes: "master,worker", services: `
  master: {image: citus, ports: ["5432:5432"]}
  worker: {image: citus, depends_on: [master]}`},
	} {
		p := proposalFor(t, c.services)
		if p.Application != (c.nodes == "") || !p.Application && strings.Join(p.Nodes, ",") != c.nodes ||
			!strings.Contains(strings.Join(p.Doubts, ""), c.unsure) {
			t.Errorf("%s: the proposal is %+v, want the nodes %q", name, p, c.nodes)
		}
	}
}

func TestTheCommentsOfAnApplicationAreFieldsWithItsServices(t *testing.T) {
	section := proposalFor(t, shop).Section("")
	for _, field := range []string{"load", "always", "eventually", "  charged", "  paid"} {
		section = strings.Replace(section, "# "+field, field, 1)
	}
	var file struct {
		Lab struct {
			Load               map[string]string
			Always, Eventually map[string]map[string]string
		} `yaml:"x-raftlab"`
	}
	err := yaml.Unmarshal([]byte(section), &file)
	if err != nil || file.Lab.Load["api"] == "" || file.Lab.Always["charged once"]["db"] == "" || len(file.Lab.Eventually) != 1 {
		t.Errorf("the error is %v, and the fields are %+v in\n%s", err, file, section)
	}
}
