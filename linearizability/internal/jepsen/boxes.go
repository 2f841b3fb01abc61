package jepsen

// boxes remembers recent atoms and lists as interface values. Go allocates memory for each new one, and a history repeats the same few
// millions of times. A nil *boxes remembers nothing.
type boxes struct {
	atoms [1 << 14]any // by a hash of the text
	lists [1 << 10]any // by the place in parser.closed, and the length
}

func (b *boxes) atom(token string) any {
	if b == nil {
		return Atom(token)
	}
	hash := uint(0)
	for i := range len(token) {
		hash = 11*hash + uint(token[i])
	}
	box := &b.atoms[hash%uint(len(b.atoms))]
	if old, ok := (*box).(Atom); !ok || string(old) != token {
		*box = Atom(token)
	}
	return *box
}

func (b *boxes) list(list List, end int) any {
	if b == nil || len(list) == 0 {
		return list
	}
	box := &b.lists[(37*end+len(list))%len(b.lists)]
	if old, _ := (*box).(List); len(old) != len(list) || &old[0] != &list[0] {
		*box = list
	}
	return *box
}
