package report

import (
	"fmt"
	"html"
	"html/template"
	"math"
	"strconv"
	"strings"
	"time"
)

// svg writes the elements of a drawing, and escapes all text.
type svg struct{ strings.Builder }

// el writes an SVG element without content. The attributes alternate between name and value.
func (s *svg) el(name string, attributes ...any) {
	s.begin(name, attributes...)
	s.WriteString("/>")
}

func (s *svg) text(x, y float64, class, content string, attributes ...any) {
	s.open("text", append([]any{"x", x, "y", y, "class", class}, attributes...)...)
	s.WriteString(html.EscapeString(content))
	s.WriteString("</text>")
}

func (s *svg) titled(name, title string, attributes ...any) {
	s.open(name, attributes...)
	s.WriteString("<title>" + html.EscapeString(title) + "</title></" + name + ">")
}

func (s *svg) open(name string, attributes ...any) {
	s.begin(name, attributes...)
	s.WriteByte('>')
}

func (s *svg) begin(name string, attributes ...any) {
	s.WriteString("<" + name)
	for i := 0; i+1 < len(attributes); i += 2 {
		s.WriteString(" " + attributes[i].(string) + `="`)
		switch v := attributes[i+1].(type) {
		case float64:
			s.WriteString(number(v))
		case int:
			s.WriteString(strconv.Itoa(v))
		case string:
			s.WriteString(html.EscapeString(v))
		default:
			panic(fmt.Sprintf("report: the value of the attribute %v has the unsupported type %T", attributes[i], v))
		}
		s.WriteByte('"')
	}
}

func (s *svg) close(name string) { s.WriteString("</" + name + ">") }

func (s *svg) html() template.HTML { return template.HTML(s.String()) }

func number(v float64) string {
	return strconv.FormatFloat(math.Round(v*100)/100, 'f', -1, 64)
}

func tenth(v float64) string {
	return strconv.FormatFloat(math.Round(v*10)/10, 'f', -1, 64)
}

func millis(d time.Duration) float64 { return math.Round(float64(d)/1e4) / 100 }

// axis is a time axis that starts at 0. Its value is the time at the end of the axis.
type axis time.Duration

// x returns the x position of a time in the drawing.
func (a axis) x(t time.Duration) float64 { return chartLeft + plotWidth*float64(t)/float64(a) }

// ticks returns round times for the labels of the axis. `about` is the approximate number of labels.
func (a axis) ticks(about int) []time.Duration {
	step := roundStep(time.Duration(a) / time.Duration(about))
	var ticks []time.Duration
	for t := time.Duration(0); t >= 0 && t <= time.Duration(a); t += step { // t overflows if a damaged file contains a very large time
		ticks = append(ticks, t)
	}
	return ticks
}

// roundStep returns the shortest round duration that is not below `least`, such as 200 ms, 15 s or 5 min.
func roundStep(least time.Duration) time.Duration {
	for unit := time.Millisecond; unit < 10*time.Second; unit *= 10 {
		for _, n := range []time.Duration{1, 2, 5} {
			if n*unit >= least {
				return n * unit
			}
		}
	}
	for _, step := range []time.Duration{
		10 * time.Second, 15 * time.Second, 30 * time.Second,
		time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute,
	} {
		if step >= least {
			return step
		}
	}
	return (least/time.Hour + 1) * time.Hour
}

// widthOf estimates the width of a text with a font size of 11 pixels.
func widthOf(text string) float64 { return 6.2 * float64(len([]rune(text))) }
