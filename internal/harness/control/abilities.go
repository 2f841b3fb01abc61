package control

import (
	"cmp"
	"context"
)

// Abilities is the one table in which a backend says what it can do. It answers before the start, as an Able, and for the started cluster.
// What it does not list is refused, so a new Ability touches only the backends that have it.
type Abilities struct {
	Backend string
	Offers  map[Ability]Offer
}

// Offer says on what an Ability depends. The zero Offer depends on nothing. All errors wrap ErrUnsupported.
type Offer struct {
	Never error // why the backend cannot, if the user needs more than Cannot says
	Unset error // which option prevents the action; nil if the options allow it
	// Probe, if set, examines the machine, the container engine or the permissions of the user. It changes nothing.
	Probe func(context.Context) error
}

// Declarer is a Backend or a Cluster that has a table of its abilities.
type Declarer interface{ Abilities() Abilities }

// Can implements Able.
func (t Abilities) Can(ctx context.Context, a Ability) error {
	offer, listed := t.Offers[a]
	if !listed {
		return Cannot(t.Backend, a)
	}
	if err := cmp.Or(offer.Never, offer.Unset); err != nil || offer.Probe == nil {
		return err
	}
	return offer.Probe(ctx)
}

// CanShape returns the first refusal of an ability that the shape needs.
func (t Abilities) CanShape(s Shape) error {
	for _, need := range []struct {
		Ability
		needed bool
	}{
		{ShapeLinks, true}, {MixPackets, s.Reorder > 0 || s.Duplicate > 0}, {ChangeNames, s.Names != ""},
		{SelectPorts, s.Port != 0}, {BreakLinks, s.Reset > 0 || s.EndAfter > 0}, {SpreadFaults, s.Spread},
	} {
		if need.needed {
			if err := t.Can(context.Background(), need.Ability); err != nil {
				return err
			}
		}
	}
	return nil
}
