// Package summary is the result of a hunt: the format of hunt.json, the verdict, and the pages. It executes no run, so a saved hunt gets
// its verdict and its pages from the code that a live one uses.
//
// The verdict of a cluster follows from its findings and the counts of its runs (conclude.go), and that of an application from the statuses
// of its entries (extent.go). Both need the doubts (doubts.go). The console and both pages show one document (document.go).
// Shards are joined in merge.go, and the pods of a hunt on Kubernetes in parts.go.
//
// Beyond 1 MB, summary.md leaves out its longest parts, so that GitHub can show it.
package summary
