// Package targets has only tests. They take each type of fault to a node, a replica and another service, in containers and in virtual
// time. The evidence of the lab is not enough for them: testdata/witness runs at each target, and logs what happens to it.
package targets
