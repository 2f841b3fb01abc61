package compose

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// fixedSubnets returns the subnets that a copy would have in common with the project.
func fixedSubnets(p *types.Project) (subnets []netip.Prefix) {
	for _, name := range p.NetworkNames() {
		for _, pool := range p.Networks[name].Ipam.Config {
			subnet, err := netip.ParsePrefix(pool.Subnet)
			if err == nil && !projectcopy.IsForeign(p.Networks[name]) {
				subnets = append(subnets, subnet.Masked())
			}
		}
	}
	return subnets
}

var errNoSubnet = errors.New("compose: Docker has no free subnet for another network; run fewer copies at once (--parallel), " +
	"remove unused networks, or enlarge default-address-pools in its daemon.json")

// poolsExhausted reports whether the engine has given away all subnets of its pools, which are about 30 by default. The texts are those of
// getPredefinedPool in libnetwork, and of its successor ErrNoMoreSubnets.
func poolsExhausted(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "could not find an available, non-overlapping") ||
		strings.Contains(err.Error(), "address pools have been fully subnetted"))
}

// subnetTaken reports whether the engine has refused a subnet: see ErrPoolOverlap and the bridge driver in libnetwork of Moby.
func subnetTaken(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "Pool overlaps") || strings.Contains(err.Error(), "have overlapping IPv4"))
}

func subnetInUse(failed error) error {
	return fmt.Errorf("%w: another network already uses one of the project's subnets; `docker compose down` frees your project's subnets and "+
		"keeps its named volumes: %w", control.ErrOption, failed)
}

// createElsewhere creates the copy of an application with other subnets, after create has `failed` because its own ones are taken.
func (c *Cluster) createElsewhere(ctx context.Context, project resolved, failed error) error {
	file := c.command.source.Files[0]
	subnets := fixedSubnets(project.Project)
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	for spare := spareRanges(); subnetTaken(failed); spare = spare[1:] {
		moved, fits := moveSubnets(string(text), subnets, spare)
		if !fits {
			return subnetInUse(failed)
		}
		if _, err := c.command.run(ctx, "--project-name", c.project, "down"); err != nil { // the networks that were free
			return err
		}
		if err := os.WriteFile(file, []byte(moved), 0o600); err != nil {
			return err
		}
		failed = c.create(ctx, project)
	}

	c.limits = append(c.limits, fmt.Sprintf("the subnet %v was in use, so the copy had other addresses, which only its compose file knew",
		subnets[0]))
	return failed
}

// spareBits is the length of the prefix of a spare range.
const spareBits = 16

// spareRanges returns those ranges from which the engine takes subnets by default in which this machine has no address. The engine
// begins at the lower end.
func spareRanges() (spare []netip.Prefix) {
	own, _ := net.InterfaceAddrs() // without them, the engine still refuses the subnets of its networks
	for second := byte(31); second > 17; second-- {
		candidate := netip.PrefixFrom(netip.AddrFrom4([4]byte{172, second}), spareBits)
		if !slices.ContainsFunc(own, func(a net.Addr) bool {
			used, err := netip.ParsePrefix(a.String())
			return err == nil && used.Overlaps(candidate)
		}) {
			spare = append(spare, candidate)
		}
	}
	return spare
}

var addressText = regexp.MustCompile(`\b\d{1,3}(\.\d{1,3}){3}\b`)

// moveSubnets moves each subnet into a spare range, with all its addresses in the text of a compose file, such as those in variables. It
// returns false if a subnet does not fit.
func moveSubnets(text string, subnets, spare []netip.Prefix) (string, bool) {
	tooLarge := func(subnet netip.Prefix) bool { return !subnet.Addr().Is4() || subnet.Bits() < spareBits }
	if len(subnets) == 0 || len(subnets) > len(spare) || slices.ContainsFunc(subnets, tooLarge) {
		return "", false
	}
	return addressText.ReplaceAllStringFunc(text, func(found string) string {
		address, _ := netip.ParseAddr(found) // no subnet contains the zero value
		i := slices.IndexFunc(subnets, func(subnet netip.Prefix) bool { return subnet.Contains(address) })
		if i < 0 {
			return found
		}
		moved := spare[i].Addr().As4()
		copy(moved[spareBits/8:], address.AsSlice()[spareBits/8:])
		return netip.AddrFrom4(moved).String()
	}), true
}
