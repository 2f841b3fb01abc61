package calls

// These are the functions of the workload lease.
const (
	Grant   = "grant"
	Refresh = "refresh"
	Exists  = "exists"
)

// Lease is the output of the function grant, and the input of the function refresh.
type Lease struct {
	TTL Number `json:"ttl"`          // in milliseconds; a system with a minimum may grant more than the client has asked for
	ID  string `json:"id,omitempty"` // the name that the system has given to the lease, if any
}

// These are the optional functions of the workload lock.
const (
	Await       = "await"
	Renew       = "renew"
	FencedWrite = "fenced-write"
)

// Hold is the input of the functions await and renew.
type Hold struct {
	Token Number `json:"token,omitempty"` // only for renew
	Lease Number `json:"lease"`           // in milliseconds
	Wait  Number `json:"wait,omitempty"`  // only for await: the longest wait in milliseconds
}
