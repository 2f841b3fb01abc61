// Package hugeheap lets the heap of a short process grow in huge pages.
//
// Go initializes a package as soon as its imports are ready. This one imports so little that it comes before the libraries, whose init
// functions fill several megabytes.
package hugeheap

// Variable gives a process huge pages from its start, if it is set. Unlike Use, it does not let the heap grow larger.
const Variable = "RAFTLAB_HUGE_HEAP"
