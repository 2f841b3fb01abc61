package containers

// Metered is a cluster that can cheaply tell what a node holds.
type Metered interface {
	// Usage is zero for a node that does not run.
	Usage(node string) Usage
}

// Usage counts what a node can leak.
type Usage struct {
	Files int `json:"files,omitempty"`      // on its disk
	Open  int `json:"open_files,omitempty"` // descriptors of these files; zero for the program of an image
}
