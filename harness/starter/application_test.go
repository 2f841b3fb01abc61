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

func TestAProjectIsAnApplicationUnlessItsFilesShowReplication(t *testing.T) {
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
		"two caches that a shared env_file names": {services: `
  cache: {image: redis, environment: &env {CACHE_HOST: cache, QUEUE_HOST: queue}}
  queue: {image: redis, environment: *env}
  web: {build: ., environment: *env, command: wait-for cache queue -- manage.py qcluster}`},
		"two brokers": {services: `
  events-rabbitmq: {image: rabbitmq}
  async-rabbitmq: {image: rabbitmq}
  back: {image: app, depends_on: [events-rabbitmq, async-rabbitmq]}`},
		"a manager and its worker": {services: `
  flink-jobs: {image: flink, command: jobmanager}
  flink-tasks: {image: flink, command: taskmanager, environment: {MASTER: flink-jobs}}`},
		"numbered workers of a broker": {services: `
  worker1: &worker {image: app, depends_on: [broker]}
  worker2: *worker
  broker: {image: rabbitmq}`},
		"numbered nodes with a monitor": {nodes: "monitor,n1,n2,n3", services: `
  monitor: &node {image: store}
  n1: *node
  n2: *node
  n3: *node`},
		"a single program": {services: `
  php: {build: .}`},
		"only monitors": {services: `
  prometheus: {image: prom/prometheus}
  grafana: {image: grafana/grafana}`},
		"nodes that join a seed": {nodes: "seed,other", services: `
  seed: {image: store}
  other: {image: store, environment: {JOIN: "seed:7000"}}`},
		"one image, and nothing connects them": {services: `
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
	for _, field := range []string{"load", "always", "eventually", "  "} {
		section = strings.ReplaceAll(section, "# "+field, field)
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
