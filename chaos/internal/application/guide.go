package application

import "time"

// Guide is the hunt to which a copy belongs. The start of a copy costs more than most faults, so a copy that is through its schedule asks
// for more.
type Guide func(Report) Order

// Report is what a copy tells its hunt. Without Advice, Overdue and Failed, it says that all works, and asks for an order.
type Report struct {
	Age      Age
	CPU      time.Duration // of its processes, without containers
	Baseline *Baseline     // only after Order.Reach

	Advice  string   // for the user
	Overdue []string // the checks that have missed their time limit, and may still recover; it asks for Order.Overtime
	Failed  []string // the checks that the copy has failed when it ends; it asks for Order.Baseline
	// Damaged has the checks that have found Damage since the last report. With Failed, it has those that have failed in no other way.
	Damaged []string
}

// Order is the answer to a Report. The zero value ends the copy.
type Order struct {
	Schedule string // the schedule of the copy, with further faults at its end
	Reach    Age    // for the control: become so old without faults
	Baseline *Baseline
	Overtime time.Duration // see Record
}

// Age is what a copy has been through, apart from its faults. A failure needs a fault only if the control lacks it at the same age.
type Age struct {
	Lived    time.Duration `json:"lived_ns"`
	Loaded   time.Duration `json:"loaded_ns,omitempty"` // since the load began
	Requests int           `json:"requests,omitempty"`
}

// Max returns the least age that is as high as both.
func (a Age) Max(b Age) Age {
	return Age{max(a.Lived, b.Lived), max(a.Loaded, b.Loaded), max(a.Requests, b.Requests)}
}

// Covers reports whether a is at least as high as b.
func (a Age) Covers(b Age) bool { return a.Max(b) == a }
