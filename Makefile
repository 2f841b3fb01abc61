# `make` lists the targets. They need Go and make. Containers also need Docker.

IMAGE   := raftlab/node
IMAGE_TAGS := dev lab
BACKEND ?= auto
SEED    ?=
MUTANT  ?= local-read
S       ?=
COVER   ?=
TESTFLAGS ?=
GOBUILD := GOGC=400 go build -ldflags=-s
# The agent has its own entry point: see internal/backend/hiddenenv.
AGENTBUILD := $(GOBUILD) -ldflags='-s -E=_rt0_agent'
# With empty caches, Go compiles silently for minutes. A recipe that starts with this prints progress every 30 seconds.
STILL_COMPILING = { while sleep 30 >/dev/null 2>&1 && kill -0 $$$$ 2>/dev/null; do echo "still compiling"; done & }; trap "kill $$!" EXIT;
# Only the lab decides whether a Docker daemon is available, and which one. GOOS and GOARCH may be those of an image.
ENGINE  := GOOS= GOARCH= go run -ldflags=-s ./harness/cluster/docker/internal/engine
KUBERNETES_IMAGES := $(IMAGE):dev $(IMAGE):lab $(IMAGE):local-read raftlab/lab:dev

# The clone may lie in another repository, whose go.work doesn't list it.
export GOWORK = off

# Binaries and tests share compiled packages only if their build flags match.
# Linking strips the debug data (DWARF), so the compiler need not write it. The packages below chaos have no hot loops,
# and compile much faster without inlining. internal/host/ownsource has the same flags.
export CGO_ENABLED = 0
export GOFLAGS := $(shell go env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=-dwarf=false '-gcflags=raftlab/chaos/...=-l -dwarf=false'

.PHONY: help recent-go lab build writable-prefix carried install package image image-mutant image-campaign image-lab load-images lint test test-all test-race test-kubernetes chaos no-table upgrade up down clean etcd bench soak

# `make` lists these targets first, and in this order.
FIRST_TARGETS := up down chaos test build install

help: ## list the targets
	@awk -F ':.*## ' -v first='$(FIRST_TARGETS)' ' \
	  function show(target) { printf "make %-15s %s\n", target, about[target]; delete about[target] } \
	  /^[a-z-]+:.*## / { about[$$1] = $$2; targets[++all] = $$1 } \
	  END { \
	    for (i = 1; i <= split(first, names, " "); i++) show(names[i]); \
	    print ""; \
	    for (i = 1; i <= all; i++) if (targets[i] in about) show(targets[i]) }' Makefile

# Go before 1.21 rejects the version in go.mod as a syntax error. Later releases fetch that version, unless GOTOOLCHAIN is local.
recent-go:
	@need=$$(sed -n 's/^go 1\.\([0-9]*\).*/\1/p' go.mod); \
	have=$$({ go version || (cd / && go version); } 2>/dev/null | sed -n 's/.* go1\.\([0-9]*\).*/\1/p'); \
	[ "$${have:-0}" -ge "$$need" ] || { \
	  found=$${have:+Go 1.$$have}; \
	  echo "raftlab needs Go 1.$$need or later, but PATH has $${found:-no Go}. Install it from https://go.dev/dl/" >&2; \
	  exit 1; }

lab carried image image-campaign lint test test-race etcd: recent-go

build: lab ## compile bin/raftd (the node), bin/raftlab (the lab) and bin/raftd-lab (the node with hooks for the lab)
	$(GOBUILD) -o bin/raftd ./node/cmd/raftd
	$(GOBUILD) -tags lab -o bin/raftd-lab ./node/cmd/raftd

# With COVER=1, make chaos records which statements of raft/ and node/ have run. The Go client and the simulator run in the lab itself.
COVERED := -cover -coverpkg=./raft/...,./node/...,./chaos/cmd/raftlab
COVER_ENV := mkdir -p runs/coverage && GOCOVERDIR="$$PWD/runs/coverage"

# The lab itself compiles the raftd that it tests, and builds its image.
lab:
	@echo "compiling bin/raftlab; the first time takes a few minutes"
	@$(STILL_COMPILING) $(GOBUILD) $(if $(COVER),$(COVERED)) -o bin/raftlab ./chaos/cmd/raftlab

# An installed raftlab embeds the Linux node binaries, so that it needs neither Go nor this source.
PREFIX  ?= /usr/local
DESTDIR ?=
# The recipes quote this path, so no shell expands the ~ that zsh and dash leave in PREFIX=~/.local.
TARGET  := $(patsubst ~/%,$(HOME)/%,$(DESTDIR)$(PREFIX))
CARRIED := internal/host/carried/linux
# An installation needs binaries for the CPU architectures of the host and its Docker daemon. A package needs them for all.
ENGINE_ARCH = $(filter amd64 arm64,$(shell $(ENGINE) arch 2>/dev/null))
PROCESSORS  = $(if $(filter package,$(MAKECMDGOALS)),amd64 arm64,$(sort $(shell go env GOARCH) $(ENGINE_ARCH)))

# Compiling takes minutes, so this check comes first. If the directory doesn't exist yet, it checks the nearest parent.
writable-prefix:
	@for folder in bin share/man share/doc; do \
	  dir="$(TARGET)/$$folder"; \
	  while [ ! -e "$$dir" ]; do dir=$$(dirname "$$dir"); done; \
	  [ -d "$$dir" ] && [ -w "$$dir" ] || { \
	    echo "make install cannot write to $$dir."; \
	    echo 'Install for yourself:   make install PREFIX=$$HOME/.local'; \
	    echo 'or for all users:       sudo env "PATH=$$PATH" make install'; \
	    exit 1; } >&2; \
	done

carried: $(if $(filter install,$(MAKECMDGOALS)),writable-prefix)
	@echo "raftlab embeds the binaries of the nodes. With empty caches, compiling them takes a few minutes."
	@rm -rf "$(CARRIED)" && mkdir -p "$(CARRIED)"
	@cp Dockerfile "$(CARRIED)/Dockerfile"
	@set -e; processors="$(PROCESSORS)"; for arch in $$processors; do \
	  echo "compiling for linux/$$arch"; \
	  mkdir "$(CARRIED)/$$arch"; \
	  GOOS=linux GOARCH=$$arch $(GOBUILD) -tags lab -o "$(CARRIED)/$$arch/raftd-lab" ./node/cmd/raftd; \
	  GOOS=linux GOARCH=$$arch $(AGENTBUILD) -o "$(CARRIED)/$$arch/raftlab-agent" ./chaos/agent; \
	  [ $$arch != amd64 ] || go run ./internal/virtual/overlay/build "$(CARRIED)/$$arch/raftd-virtual" ./node/cmd/raftd -tags lab || \
	    echo "this raftlab will run raftd in virtual time only in a clone"; \
	done; \
	go run ./internal/host/carried/internal/pack "$(CARRIED)" $$processors

# With a strict umask, only root could use what `sudo make install` has written.
install: carried ## install raftlab and raftd, with the manual, man pages and shell completion, in PREFIX=/usr/local
	@umask 022; mkdir -p "$(TARGET)/bin"
	umask 022; $(GOBUILD) -tags carry -o "$(TARGET)/bin/raftlab" ./chaos/cmd/raftlab
	umask 022; $(GOBUILD) -o "$(TARGET)/bin/raftd" ./node/cmd/raftd
	@umask 022; "$(TARGET)/bin/raftlab" man "$(TARGET)/share" "$(TARGET)/bin/raftd"
	@umask 022; go run ./internal/host/carried/internal/manual "$(TARGET)/share/doc/raftlab"

PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
package: carried ## make archives, .deb and .rpm packages and checksums in bin/package: PLATFORMS="linux/amd64 ..."; VERSION overrides the release number, and MAINTAINER the last commit's author
	@internal/host/carried/package $(PLATFORMS)

# The local Go compiles the binaries for the Docker daemon's platform, and Docker skips the Dockerfile's
# build stage. This takes seconds, and Docker pulls no Go image.
image: ## build the images raftlab/node:dev and raftlab/node:lab with the local Go
	@echo "Compiling raftd and building its images. With empty caches, this takes a few minutes."
	@set -e; arch=$$($(ENGINE) arch); \
	export GOOS=linux GOARCH=$$arch; \
	$(AGENTBUILD) -o bin/image/raftlab-agent ./chaos/agent; \
	for tag in $(IMAGE_TAGS); do \
	  $(GOBUILD) -tags $$tag -o bin/image/raftd ./node/cmd/raftd; \
	  $(ENGINE) node $(IMAGE):$$tag bin/image; \
	done

image-mutant: image build ## build the image raftlab/node:MUTANT, whose raftd has a planted bug: MUTANT=local-read
	@GOOS=linux GOARCH=$$($(ENGINE) arch) bin/raftlab bugs $(MUTANT) --build bin/image/raftd
	@$(ENGINE) node $(IMAGE):$(MUTANT) bin/image

lint: ## check the format, and run go vet and staticcheck
	@unformatted=$$(gofmt -l chaos harness internal linearizability node raft); \
	  if [ -n "$$unformatted" ]; then echo "run gofmt -w on:" $$unformatted; exit 1; fi
	go vet ./...
	go vet -tags lab,chaoslog ./node/cmd/raftd ./chaos/internal/e2e
	GOOS=linux GOARCH=arm64 go build -gcflags="all=-N -l -dwarf=false" -tags lab ./node/cmd/raftd ./chaos/agent # as make package does, but sooner; with two packages, go writes no file
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...

# Many tests wait for elections, so more of them run at a time than there are cores. GOGC saves a third of the CPU time in
# allocation-heavy tests. `make lint` runs go vet.
test: ## run the short tests, without root or Docker; Go's cache skips unchanged packages
	GOGC=400 go test -short -vet=off -p 4 -parallel 8 $(TESTFLAGS) ./...
	@echo "PASS    the short tests; make test-all also runs the long ones"

test-all: recent-go ## run every test once, and make chaos; needs root and Docker
	@.ci/all

# The race detector needs a C compiler. It covers the concurrent packages, including the long tests of raftd's request path.
RACING := ./node ./node/client ./node/transport ./node/internal/driver ./node/internal/server ./node/internal/watch
test-race: ## run the concurrent packages with the race detector
	CGO_ENABLED=1 go test -count=1 -vet=off -timeout 30m -race $(RACING)
	CGO_ENABLED=1 go test -vet=off -timeout 30m -race -short $$(go list ./node/... ./harness/... ./chaos/... | grep -v -e /node/sim -e /internal/wal -e /mutants)

test-kubernetes: build ## test raftd and the lab on the Kubernetes cluster of the current context; TESTS=name runs some tests
	@kubectl version >/dev/null 2>&1 || { echo "kubectl is not installed, or reaches no cluster. Start a cluster with kind, k3d or minikube,"; \
	  echo "or on Linux with harness/cluster/kubernetes/testcluster/cluster.sh; its README has the commands."; exit 1; }
	@$(if $(RAFTLAB_IMAGE),,$(MAKE) --no-print-directory load-images)
	RAFTLAB_KUBERNETES=1 go test -count=1 -vet=off -v -p 1 -timeout 30m -run '$(TESTS)' ./node/deploy/kubernetes ./harness/cluster/kubernetes

# Local clusters have no registry, so the images are copied to their nodes. The context's name determines which tool does this.
# Docker Desktop, Rancher Desktop and OrbStack use the images of the local Docker, so nothing is copied.
load-images:
	@set -e; context=$$(kubectl config current-context); \
	case $$context in \
	kind-*) load="kind load docker-image --name $${context#kind-}" ;; \
	k3d-*) load="k3d image import --cluster $${context#k3d-}" ;; \
	minikube) load="minikube image load" ;; \
	testcluster) load="harness/cluster/kubernetes/testcluster/cluster.sh load" ;; \
	docker-desktop|rancher-desktop|orbstack) load=true ;; \
	*) echo "Context $$context: the tests use the images $(KUBERNETES_IMAGES)."; \
	  echo "If the cluster does not have them, run make image-mutant image-lab, and load them into the cluster, or push them to a registry"; \
	  echo "and run make test-kubernetes RAFTLAB_IMAGE=REGISTRY/raftlab/node:dev"; exit 0 ;; \
	esac; \
	$(MAKE) --no-print-directory image-mutant image-lab MUTANT=local-read; \
	for image in $(KUBERNETES_IMAGES); do $$load $$image; done

image-campaign: $(if $(filter file,$(origin MUTANT)),,build) ## build the image raftlab/campaign:dev, for --kubernetes of `raftlab hunt` and `campaign`; MUTANT=ID adds a raftd with this bug
	@rm -rf bin/campaign && mkdir -p bin/campaign
	@set -e; arch=$$($(ENGINE) arch); \
	export GOOS=linux GOARCH=$$arch; \
	$(GOBUILD) -tags lab -o bin/campaign/raftd-lab ./node/cmd/raftd; \
	$(GOBUILD) -o bin/campaign/raftlab ./chaos/cmd/raftlab; \
	$(if $(filter file,$(origin MUTANT)),,bin/raftlab bugs $(MUTANT) --build bin/campaign/raftd-$(MUTANT);) \
	printf 'FROM scratch\nCOPY raftlab raftd-* /usr/local/bin/\nENTRYPOINT ["raftlab"]\n' > bin/campaign/Dockerfile; \
	$(ENGINE) build raftlab/campaign:dev bin/campaign

image-lab: image-campaign ## build the image raftlab/lab:dev, for `raftlab run --in-cluster`; compiles kubectl
	@mkdir -p bin/lab
	@arch=$$($(ENGINE) arch) && cd harness/cluster/kubernetes/testcluster && GOOS=linux GOARCH=$$arch \
	  $(GOBUILD) -o ../../../../bin/lab/kubectl k8s.io/kubernetes/cmd/kubectl
	@printf 'FROM raftlab/campaign:dev\nCOPY kubectl /usr/local/bin/\n' > bin/lab/Dockerfile
	@$(ENGINE) build raftlab/lab:dev bin/lab

# Without S, this runs the suite in chaos/internal/commands/runcmd/suite_rows.go. MUTANT has a default only for the images.
PLANTED = $(if $(filter-out file,$(origin MUTANT)),$(addprefix --mutant ,$(MUTANT)))
chaos: no-table lab ## run clusters under faults, and write runs/table.html and runs/junit.xml: S=scenario SEED=n MUTANT=bug BACKEND=auto|docker|process
	@$(if $(COVER),$(COVER_ENV)) bin/raftlab run $(if $(S),$(S) --sim-seeds 500,--suite all) $(addprefix --seed ,$(SEED)) $(PLANTED) --backend $(BACKEND) --parallel 0

# A failed build must not leave the results of an earlier PASS behind.
no-table:
	@rm -f runs/table.html runs/table.md runs/junit.xml runs/simulator.json runs/simulator.html

upgrade: lab ## upgrade a cluster from the previous release to this source and back, under load
	@.ci/upgrade

up: image ## start five nodes with Docker Compose, on ports 8000 to 8004
	@if docker compose version >/dev/null 2>&1; then docker compose up -d --no-build; else docker-compose up -d --no-build; fi

down: ## stop the nodes that `make up` started, and delete their data
	@if docker compose version >/dev/null 2>&1; then docker compose down -v --remove-orphans; else docker-compose down -v --remove-orphans; fi

clean: ## remove bin/ and the leftovers of interrupted runs, and keep runs/
	@if [ -x bin/raftlab ]; then bin/raftlab clean; fi
	@rm -rf bin

etcd: ## compile bin/etcd for raftlab run --system etcd
	@mkdir -p bin
	@cd harness/systems/etcd/server && go build -o ../../../../bin/etcd .

bench: build ## compare throughput and CPU time with etcd: about 6 minutes, or one minute with BENCH=-quick
	@cd node/bench && go build -o ../../bin/raftbench .
	@bin/raftbench -raftd bin/raftd -dir bin $(BENCH)

soak: build ## write ten million values and measure memory, about 30 minutes
	@cd node/bench && go build -o ../../bin/raftbench .
	@bin/raftbench soak -raftd bin/raftd
