package launch

import (
	"context"
	"sync"

	"github.com/spf13/pflag"

	"raftlab/harness/cluster/kubernetes"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
)

// kubernetesBackend tests the pods of a StatefulSet of the user.
type kubernetesBackend struct{}

// raftdSelector selects the pods of the StatefulSet in node/deploy/kubernetes.
const raftdSelector = "app=raftd"

func (kubernetesBackend) name() string  { return "kubernetes" }
func (kubernetesBackend) title() string { return "Kubernetes" }
func (kubernetesBackend) owner() string {
	return "Kubernetes, because the StatefulSet determines what the nodes run; change its image with kubectl set image"
}

func (kubernetesBackend) register(f *Flags, s *pflag.FlagSet) {
	s.StringVar(&f.Selector, "selector", "", "test the Kubernetes pods with these labels, such as app=mydb")
	s.StringVar(&f.Namespace, "namespace", "",
		"namespace for --selector (default: from the current kubectl context)")
	s.StringVar(&f.PowerOff, "power-off", "",
		"shell command that turns off a Kubernetes node, for the power-off fault; raftlab appends the node name")
	s.StringVar(&f.PowerOn, "power-on", "",
		"shell command that turns the Kubernetes node back on; raftlab appends the node name")
	s.BoolVar(&f.DeleteVolumes, "delete-volumes", false,
		"allow the faults that delete Kubernetes volumes: add, remove, replace and wipe")
	s.StringVar(&f.InCluster, "in-cluster", "", "run the lab and its clients inside the cluster, in a pod with this `image`")
}

func (kubernetesBackend) accepts() []flagRule {
	return []flagRule{
		{flag: "selector", selects: true},
		{flag: "namespace", selects: true},
		{flag: "in-cluster", selects: true},
		{flag: "power-off", needs: "power-on", why: ", because the lab must turn each machine on again"},
		{flag: "power-on", needs: "power-off"},
		{flag: "delete-volumes"},
		{flag: "port"},
	}
}

func (kubernetesBackend) checkFlags(f *Flags) error {
	switch {
	case f.Selector != "" && f.Client == "" && !f.given("system"):
		return usage("--selector needs a client for your system: --client PROGRAM (see %s help client)", ownname.Command())
	case f.Ports != "":
		return usage("--port %s can't be used with Kubernetes; pass one port for all pods", f.Ports)
	case f.Selector == "" && f.Client != "":
		return usage("--client needs --selector, which selects the nodes' pods, such as --selector app=mydb")
	case f.Selector == "" && f.System != raftd.name:
		return usage("--system %s needs --selector, which selects the nodes' pods", f.System)
	case f.given("nodes"):
		return usage("--nodes can't be used with Kubernetes; select the pods with --selector")
	case f.Selector == "":
		f.Selector = raftdSelector
	case !f.given("system"):
		f.System = "" // the client program executes all operations
	}
	return nil
}

func (kubernetesBackend) restoreFlags(f *Flags, usual map[string]string) {
	if f.Selector == raftdSelector && f.System == raftd.name {
		usual["selector"] = raftdSelector
	} else {
		usual["system"] = ""
	}
}

// resolve returns the backend for the selected pods. It also sets p.opener.lacksLab, which asks Kubernetes on its first call whether raftd
// runs without --lab.
func (kubernetesBackend) resolve(p *Plan) (control.Able, error) {
	options := p.podOptions()
	p.opener.lacksLab = sync.OnceValue(func() bool { return !kubernetes.New(options).HasArgument("--lab") })
	return kubernetes.Backend{Options: options}, nil
}

// fits checks nothing, because the names of the pods are known only when the run starts.
func (kubernetesBackend) fits(*Plan, *draft) error { return nil }

func (kubernetesBackend) describe(p *Plan) string { return "pods " + p.Selector }

func (kubernetesBackend) build(ctx context.Context, p *Plan, s *setup) error {
	if err := p.refuseImpossible(); err != nil { // before CleanPods changes anything
		return err
	}
	if err := CleanPods(ctx, s.stdout, p.Out, p.Namespace, p.PowerOn, ""); err != nil {
		return err
	}

	s.tested = map[string]string{"pods": p.Selector}
	s.system = p.opener.open("", "")
	s.backend = kubernetes.Backend{Options: p.podOptions()}
	s.startTimeout = adoptTimeout
	return nil
}

func (s Settings) podOptions() kubernetes.Options {
	return kubernetes.Options{
		Selector: s.Selector, Namespace: s.Namespace, Port: s.Port, AgentImage: labImage(),
		PowerOff: s.PowerOff, PowerOn: s.PowerOn, DeleteVolumes: s.DeleteVolumes,
	}
}
