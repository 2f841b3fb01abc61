package frequent

import "testing"

func TestTheMostFrequentErrorWinsOverTheLastOne(t *testing.T) {
	for want, texts := range map[string][]string{
		"":                     {""},
		"unshipped":            {"unshipped", "timeout"},
		"order 7 is unshipped": {"refused", "order 7 is unshipped", "order 8a-f is unshipped", "timeout"},
		"timeout (3 times), and unshipped (2 times)": {"unshipped", "timeout", "unshipped", "timeout", "timeout"},
	} {
		var e Errors
		for _, text := range texts {
			e.Add(text)
		}
		if e.String() != want {
			t.Errorf("the errors %q give %q, want %q", texts, e.String(), want)
		}
	}
}
