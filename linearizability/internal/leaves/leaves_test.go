package leaves

import "testing"

type link struct {
	next   *link
	counts map[string][]int
}

// ring returns a cycle of 20 links, and the last one.
func ring() (first, last *link) {
	last = &link{counts: map[string][]int{"a": {1, 2, 3}, "b": nil}}
	first = last
	for range 19 {
		first = &link{next: first}
	}
	last.next = first
	return first, last
}

func TestADigestShowsAChangeDeepInACycle(t *testing.T) {
	first, last := ring()
	before, _ := Digest(first, false)
	again, _ := Digest(first, false)
	last.counts["a"][1] = 4
	after, _ := Digest(first, false)
	if again != before || after == before {
		t.Errorf("the digests are %x and %x, and %x after the change", before, again, after)
	}
}

func TestOnlyTheDigestOfASetIgnoresTheOrder(t *testing.T) {
	for _, isSet := range []bool{false, true} {
		a, _ := Digest([]string{"a", "b"}, isSet)
		b, _ := Digest([]string{"b", "a"}, isSet)
		if isSet != (a == b) {
			t.Errorf("for isSet %t, the digests are %x and %x", isSet, a, b)
		}
	}
}

func TestValuesAreIdenticalOnlyIfEachLeafIs(t *testing.T) {
	shared, _ := ring()
	other, _ := ring()
	counts := func(key string, items ...int) any { return []any{link{counts: map[string][]int{key: items}}} }
	for name, c := range map[string]struct {
		a, b any
		want bool
	}{
		"a copy":        {counts("a", 1, 2), counts("a", 1, 2), true},
		"another order": {counts("a", 1, 2), counts("a", 2, 1), false},
		"another key":   {counts("a"), counts("b"), false},
		"another type":  {1, uint(1), false},
		"one cycle":     {shared, shared, true},
		"two cycles":    {shared, other, false},
	} {
		got, _ := Identical(c.a, c.b)
		if got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
