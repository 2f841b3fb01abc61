package linearizability

import "slices"

// nilText stands for an absent key in a cas of another tool.
const nilText = "nil"

// absentAsValue prepares a history with a cas from nil ("put if absent") or to nil ("delete if equal"). The checkers know only a cas
// between two values, so absence becomes a value: registers begin with it, a delete writes it, and a read of nothing returns it.
func absentAsValue(ops []Operation, options Options) ([]Operation, Options) {
	if !casWithNil(ops) {
		return ops, options
	}
	spelled := func(text string, absent bool) string {
		switch {
		case absent:
			return nilText
		case text == nilText:
			return `"nil"`
		}
		return text
	}
	ops = slices.Clone(ops)
	for i := range ops {
		op, origin := &ops[i], Origin{}
		if op.Origin != nil {
			origin = *op.Origin
		}
		op.Value, op.Expect = spelled(op.Value, origin.ToNil || op.Kind == Delete), spelled(op.Expect, origin.FromNil)
		switch {
		case op.Kind == Delete:
			op.Kind, op.NoEffect = Put, false
		case op.Got != nil:
			op.Got = Value(spelled(*op.Got, false))
		case op.Kind == Get && op.Outcome == OK:
			op.Got = Value(nilText)
		}
	}
	if options.Initial == nil {
		options.Initial = Value(nilText)
	} else {
		options.Initial = Value(spelled(*options.Initial, false))
	}
	return ops, options
}

func casWithNil(ops []Operation) bool {
	for i := range ops {
		if op := &ops[i]; op.Kind == CAS && op.Origin != nil && (op.Origin.FromNil || op.Origin.ToNil) {
			return true
		}
	}
	return false
}
