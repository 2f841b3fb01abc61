package fault

import (
	"context"
	"fmt"
	"net/netip"
	"path"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
)

// DNS disturbs how the targets find other computers by name. Connections that exist already continue.
const DNS Kind = "dns"

func init() {
	Register(Type{
		Kind: DNS, Does: "delays, falsifies or drops DNS answers to the targets", Target: All, Services: true,
		Params: []Param{
			{Name: "answer", Unit: Word, Default: "none", Words: []string{"none", "late", "wrong", "nxdomain", "servfail"},
				Means: "none: no answer arrives; late: after a delay; wrong: with another address; nxdomain and servfail: these errors"},
			{Name: "name", Unit: Text, Default: "*", Means: "only answers for these names, such as db1,etcd*"},
			{Name: "delay", Unit: Duration, Default: "2s", Min: "1ms", Max: "1m", Means: "delay of late answers"},
			{Name: "address", Unit: Text, Default: "other",
				Means: "address in wrong answers; other: the address of another node or service"},
		},
		Impact: Impact{BadLinks: true, SlowClients: always}, Uses: uses(control.ChangeNames), Check: checkDNS,
		New: func() Action { return &dns{link{shape: dnsShape}} },
	})
}

func checkDNS(f Fault) error {
	if _, err := netip.ParseAddr(f.Word("address")); err != nil && f.Word("address") != "other" {
		return fmt.Errorf("address=%s is neither an IP address nor the word other", f.Word("address"))
	}
	for param, answer := range map[string]string{"address": "wrong", "delay": "late"} {
		if f.Params[param] != "" && f.Word("answer") != answer {
			return fmt.Errorf("%s=%s has no effect without answer=%s", param, f.Params[param], answer)
		}
	}
	for name := range strings.SplitSeq(f.Word("name"), ",") {
		if _, err := path.Match(name, ""); err != nil || name == "" {
			return fmt.Errorf("name=%s is not a list of names or patterns such as db1,etcd*", f.Word("name"))
		}
	}
	return nil
}

func dnsShape(f Fault) control.Shape {
	s := control.Shape{Names: f.Word("name")}
	switch answer := f.Word("answer"); answer {
	case "none":
		s.Loss = 1
	case "late":
		s.Delay = f.Duration("delay")
	case "wrong":
		s.Answer = f.Word("address")
	default:
		s.Answer = answer
	}
	return s
}

type dns struct{ link }

func (d *dns) Prepare(_ context.Context, i *Injection) error {
	for _, node := range i.Nodes {
		d.links = append(d.links, control.Link{From: control.NameServers, To: node})
	}
	return nil
}

// Verify requires that each target has looked up a name. A program that keeps its connections, or that stores addresses, looks up none.
func (d *dns) Verify(i *Injection, f *Findings) {
	var sum control.Passed
	for _, link := range d.links {
		passed, found := d.passed[link]
		f.Require(found, "no DNS rule was found for %s", link.To)
		sum = sum.Add(passed)
	}

	f.Require(len(d.left) == 0, "DNS answers to %s are still affected after the heal", humanize.Count(len(d.left), "node"))
	f.Require(sum.Packets > 0, "the targets looked up no name that matches %s", i.Fault.Word("name"))
	for _, node := range i.Nodes {
		if sum.Packets > 0 {
			f.MetAt(node, d.passedAt(node).Packets > 0, "%s looked up no name that matches %s", node, i.Fault.Word("name"))
		}
	}

	answers := humanize.Count(int(sum.Packets), "DNS answer")
	switch asked := dnsShape(i.Fault); {
	case asked.Loss > 0:
		f.Require(sum.Packets == 0 || sum.Lost > 0, "no answer was lost")
		f.Say("%s lost", answers)
	case asked.Delay > 0 && sum.Packets > 0 && sum.Released == 0:
		f.Say("%s held until the heal", answers)
	case asked.Delay > 0:
		mean := sum.Held / time.Duration(max(sum.Released, 1))
		f.Require(sum.Packets == 0 || mean >= asked.Delay*8/10,
			"answers were delayed by %v, not by %v", humanize.Duration(mean), humanize.Duration(asked.Delay))
		f.Say("%s delayed by %v on average", answers, humanize.Duration(mean))
	default:
		f.Require(sum.Packets == 0 || sum.Changed > 0, "no answer was changed, because none contained an address")
		f.Say("%s of %s changed", humanize.Thousands(sum.Changed), answers)
	}
}
