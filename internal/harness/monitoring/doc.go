// Package monitoring samples the status of the nodes during a run, and checks rules such as one leader per term. Begin with [Watch].
package monitoring
