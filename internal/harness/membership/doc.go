// Package membership adds and removes the members of a system that is a harness.Membership.
package membership
