package lockqueue

import (
	"testing"
	"time"
)

func TestATokenIsFoundInTheJSONOfAnyProgram(t *testing.T) {
	for value, want := range map[string]uint64{
		string(Encode(0, "a")):            9,
		string(Encode(7, "a")):            7,
		`{"value":"token", "Token" : 7 }`: 7,
		`{"token":10}`:                    0,
		`{"token":"7"}`:                   0,
		`{"inner":{"token":7}}`:           0,
	} {
		got := Token([]byte(value), 9, time.Hour)
		if got != want {
			t.Errorf("%s at the version 9 has the token %d, want %d", value, got, want)
		}
	}
}

func TestDataWithATextAsItsTokenIsNotParsed(t *testing.T) {
	if mayHaveToken([]byte(`{"user":7,"token":"5f1c","age":3}`)) {
		t.Error("a node would parse each such value below the name of a lock")
	}
}
