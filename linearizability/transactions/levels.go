package transactions

import (
	"fmt"
	"strings"
)

// Isolation is what a database promises about transactions that run at the same time, from the weakest promise to the strongest.
type Isolation uint8

const (
	ReadUncommitted   Isolation = iota // writes of different transactions do not mix (PL-1)
	ReadCommitted                      // reads return only the final writes of committed transactions (PL-2)
	ConsistentView                     // a transaction sees another one completely or not at all, and loses no update (PL-2+)
	SnapshotIsolation                  // a transaction reads one snapshot of the database
	Serializable                       // the transactions have the results of a serial execution (PL-3)

	isolations = 5
)

// Order says which orders of time an isolation level must respect in addition.
type Order uint8

const (
	Plain    Order = iota // none
	Session               // the order of the transactions of each process
	RealTime              // the order of any two transactions of which one ended before the other one began

	orders = 3
)

// Level is an isolation level together with the order of time that it respects.
type Level struct {
	Isolation Isolation
	Order     Order
}

// StrictSerializable is the strongest level.
var StrictSerializable = Level{Serializable, RealTime}

var (
	isolationNames = [isolations]string{"read-uncommitted", "read-committed", "consistent-view", "snapshot-isolation", "serializable"}
	orderPrefixes  = [orders]string{"", "strong-session-", "strong-"}
)

// otherNames are the common names of some levels. Repeatable read and serializable differ only for predicate reads, which these
// histories do not have. Serializable includes parallel snapshot isolation, as in Elle's consistency_model.clj, so it has no order of time.
var otherNames = map[string]Level{
	"strict-serializable":         StrictSerializable,
	"repeatable-read":             {Serializable, Plain},
	"parallel-snapshot-isolation": {ConsistentView, Plain},
}

func (i Isolation) String() string { return isolationNames[i] }

func (l Level) String() string { return orderPrefixes[l.Order] + l.Isolation.String() }

// words returns the name of the level for a sentence.
func (l Level) words() string {
	if l == StrictSerializable {
		return "strict serializability"
	}
	name := strings.ReplaceAll(l.Isolation.String(), "-", " ")
	if l.Isolation == Serializable {
		name = "serializability"
	}
	return [orders]string{"", "strong session ", "strong "}[l.Order] + name
}

// ParseLevel returns the level with this name, such as "snapshot-isolation" or "strong-session-serializable". It also accepts the
// spelling of SQL, such as "READ COMMITTED".
func ParseLevel(name string) (Level, error) {
	given := name
	name = strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return r == ' ' || r == '_' || r == '-' }), "-")
	if level, ok := otherNames[name]; ok {
		return level, nil
	}
	for level := range allLevels {
		if level.String() == name {
			return level, nil
		}
	}
	return Level{}, fmt.Errorf("the isolation level %q is not known; use %s, or strict-serializable. A prefix adds an order of time: "+
		"strong-session- for the order of each client, strong- for real time", given, strings.Join(isolationNames[:], ", "))
}

// allLevels yields the levels from the strongest to the weakest, so that a level comes after all levels that include it.
func allLevels(yield func(Level) bool) {
	for order := orders - 1; order >= 0; order-- {
		for isolation := isolations - 1; isolation >= 0; isolation-- {
			if !yield(Level{Isolation(isolation), Order(order)}) {
				return
			}
		}
	}
}

// Includes reports whether each history that keeps l also keeps other.
func (l Level) Includes(other Level) bool {
	return l.Isolation >= other.Isolation && l.Order >= other.Order
}
