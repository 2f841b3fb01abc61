package server

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestTokensAreThoseOfADecoder(t *testing.T) {
	value := rapid.OneOf(rapid.String().AsAny(), rapid.Float64().AsAny(), rapid.Bool().AsAny(), rapid.Just[any](nil))
	rapid.Check(t, func(t *rapid.T) {
		document := map[string]any{}
		for _, name := range rapid.SliceOfN(rapid.String(), 0, 4).Draw(t, "names") {
			document[name] = []any{value.Draw(t, "value"), map[string]any{`"\`: value.Draw(t, "value")}, []any{}, value.Draw(t, "value")}
		}
		text, _ := json.MarshalIndent(document, " ", rapid.SampledFrom([]string{"", "\t", "\r\n"}).Draw(t, "indent"))
		want := json.NewDecoder(strings.NewReader(string(text)))
		want.UseNumber()
		for got := (&tokens{text}); ; {
			if a, b := got.More(), want.More(); a != b {
				t.Fatalf("%s: More returned %t, want %t", text, a, b)
			}
			a, err := got.Token()
			b, wantErr := want.Token()
			if !reflect.DeepEqual(a, b) || err != wantErr {
				t.Fatalf("%s: Token returned %#v and the error %v, want %#v and %v", text, a, err, b, wantErr)
			}
			if err != nil {
				return
			}
		}
	})
}

func TestTheTimeForATextGrowsWithItsLength(t *testing.T) {
	const escapes = 500_000 // with quadratic time, this takes a minute
	began := time.Now()
	got, err := (&tokens{[]byte(`"` + strings.Repeat(`\n`, escapes) + `"`)}).Token()
	if took := time.Since(began); err != nil || got != strings.Repeat("\n", escapes) || took > 5*time.Second {
		t.Errorf("a text of %d escapes took %v (error %v), want milliseconds", escapes, took, err)
	}
}
