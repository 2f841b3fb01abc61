package calls

import "fmt"

// These are the functions of the workload versions, beside Change and ChangeMany.
const (
	ReadAt   = "read-at"
	ChangeAt = "change-at"
)

// Version is the input of the functions read-at and change-at. Their output is a Message with Position and State.
type Version struct {
	At      Number  `json:"at"`                // the position at which the client reads all keys of the feed; 0 means now
	Changes Changes `json:"changes,omitempty"` // only for change-at
}

// String returns a text such as "read at 41, and change a=v7".
func (v Version) String() string {
	text := fmt.Sprintf("read at %d", v.At)
	if v.At == 0 {
		text = "read now"
	}
	if len(v.Changes) > 0 {
		text += ", and change " + v.Changes.String()
	}
	return text
}
