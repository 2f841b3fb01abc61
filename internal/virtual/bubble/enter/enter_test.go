package enter

import (
	"context"
	"testing"
	"time"
)

func TestABubbleBeginsAtItsDate(t *testing.T) {
	var got time.Time
	want := time.Date(2027, 1, 31, 0, 0, 0, 0, time.UTC)
	if BubbleAt(t.Context(), want, func(context.Context) { got = time.Now() }); !got.Equal(want) {
		t.Errorf("it began at %v", got)
	}
}
