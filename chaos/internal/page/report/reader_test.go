package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"raftlab/chaos/internal/labtest/browser"
)

// The first screen must explain a failure without scrolling: the wrong read, the write, and the story.
func TestTheFirstScreenExplainsTheFailure(t *testing.T) {
	tab := open(t, violating(t), 1280, "light")
	if height := tab.Text("innerHeight"); height != "900" {
		t.Fatalf("the height of the screen is %s, want 900", height)
	}
	for _, want := range []string{"FAIL", "A stale read returned", "wrong reply", "contradicts", "events", "repeat"} {
		_, y, _, height := boxOf(tab, fmt.Sprintf("[...document.querySelectorAll('header .badge, header h1, header dt, header .again span')].find(e => e.textContent.includes(%q))", want))
		if height == 0 || y+height > 900 {
			t.Errorf("%q must be on the first screen of 900 pixels, but begins at %v and is %v pixels high", want, y, height)
		}
	}
	clean(t, tab)
}

// boxOf returns the position and the size of the element that a JavaScript expression returns. If there is no such element, all
// values are zero.
func boxOf(tab *browser.Tab, expression string) (x, y, width, height float64) {
	text := tab.Text("(() => { const e = " + expression + "; if (!e) return '0 0 0 0'; const b = e.getBoundingClientRect(); return [b.x, b.y, b.width, b.height].join(' ') })()")
	fmt.Sscan(text, &x, &y, &width, &height)
	return
}

// The copy button of the report must copy the command to the clipboard, even if the report was opened from a file.
func TestTheButtonCopiesTheCommandThatRepeatsTheRun(t *testing.T) {
	tab := open(t, violating(t), 1280, "light")
	tab.Do(chromedp.Click(chromedp.CSS("[data-copy=again]")))
	tab.Await("the copy button says Copied", "document.querySelector('[data-copy=again]').textContent === 'Copied'")
	tab.Do(chromedp.Click(chromedp.CSS("#words")), browser.Command(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Key: "v", Commands: []string{"paste"}}))
	tab.Await("the filter contains the pasted command", "document.getElementById('words').value === 'raftlab run made --seed 7'")
	tab.Await("the label of the copy button changes back to Copy", "document.querySelector('[data-copy=again]').textContent === 'Copy'")
	clean(t, tab)
}

// Text must have the contrast that WCAG requires for small text, 4.5 to 1, in both colour schemes.
func TestTextHasEnoughContrastInLightAndDarkMode(t *testing.T) {
	const measure = `(() => {
		const luminance = (rgb) => { const [r, g, b] = rgb.map((v) => { v /= 255; return v <= .04045 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4; }); return .2126 * r + .7152 * g + .0722 * b; };
		const parse = (c) => (c.match(/[\d.]+/g) || []).map(Number);
		const under = (e) => { for (; e; e = e.parentElement) { const c = parse(getComputedStyle(e).backgroundColor); if (c.length === 3 || c[3] > 0) return c.slice(0, 3); } return [255, 255, 255]; };
		const worst = {};
		for (const e of document.querySelectorAll("body *")) {
			if (!e.checkVisibility() || ![...e.childNodes].some((n) => n.nodeType === 3 && n.textContent.trim())) continue;
			if (e.closest(".onleader, .ongap, script, style, title, .off")) continue; // skip hidden text and text on coloured bars; the next loop measures the text on bars
			const style = getComputedStyle(e), a = luminance(parse(e instanceof SVGElement ? style.fill : style.color).slice(0, 3)), b = luminance(under(e));
			const ratio = (Math.max(a, b) + .05) / (Math.min(a, b) + .05);
			if (ratio < 4.5) worst[e.tagName + "." + (e.getAttribute("class") || "") + " " + e.textContent.trim().slice(0, 20)] = ratio.toFixed(2);
		}
		for (const e of document.querySelectorAll(".onleader, .ongap")) {
			const bar = [...e.parentElement.querySelectorAll("rect.leader, rect.gap")].find((r) => r.dataset.a === e.dataset.a);
			const a = luminance(parse(getComputedStyle(e).fill)), b = luminance(parse(getComputedStyle(bar).fill)), ratio = (Math.max(a, b) + .05) / (Math.min(a, b) + .05);
			if (ratio < 4.5) worst["on the bar of " + e.textContent] = ratio.toFixed(2);
		}
		return JSON.stringify(worst);
	})()`
	papers := map[string]string{}
	for _, scheme := range []string{"light", "dark"} {
		tab := open(t, violating(t), 1280, scheme)
		if got := tab.Text(measure); got != "{}" {
			t.Errorf("in the colour scheme %s, text has a contrast below 4.5: %s", scheme, got)
		}
		papers[scheme] = tab.Text("getComputedStyle(document.body).backgroundColor")
		clean(t, tab)
	}
	if papers["light"] == papers["dark"] {
		t.Errorf("the light and the dark scheme must have different backgrounds, but both have %s", papers["light"])
	}
}

func TestTheReportIsReadableWithoutColours(t *testing.T) {
	tab := open(t, violating(t), 1280, "light")
	tab.Do(chromedp.Evaluate[chromedp.Void]("document.documentElement.style.filter = 'grayscale(1)'"))
	tab.Do(chromedp.Evaluate[chromedp.Void]("document.getElementById('timeline').scrollIntoView({block: 'center', behavior: 'instant'})"))
	tab.Picture("fail-without-colour")
	for what, expression := range map[string]string{
		"verdicts have a symbol": `[...document.querySelectorAll("td.verdict")].every((td) => /^[✓✕?–] /.test(td.textContent)) && /^✕ /.test(document.querySelector(".badge").textContent)`,
		"the bars of leaders and followers differ in height, and the bars of candidates and silent nodes have patterns": `(() => { const height = (c) => document.querySelector("#timeline rect." + c).getAttribute("height"), mark = (c) => getComputedStyle(document.querySelector("#timeline ." + c + "-mark")).fill;
			return height("leader") !== height("follower") && mark("candidate") !== mark("silent") && mark("silent").startsWith("url") && mark("candidate").startsWith("url"); })()`,
		"points differ in shape": `new Set(["ok", "failed", "unknown"].map((c) => { const s = getComputedStyle(document.querySelector(".points." + c)); return s.strokeLinecap + s.strokeWidth; })).size === 3`,
		"rates differ in dashes": `new Set(["ok", "failed", "unknown"].map((c) => getComputedStyle(document.querySelector(".rate." + c)).strokeDasharray)).size === 3`,
		"outcomes are words":     `[...document.querySelectorAll("#list td.failed")].every((td) => td.textContent === "failed") && document.querySelectorAll("#list td.failed").length > 0`,
		"operations of the violation have a wide edge, and operations with an unknown outcome have an open end": `(() => { const width = (c) => getComputedStyle(document.querySelector(".key .operation" + c)).strokeWidth; return width(".marked") !== width(".unknown") && document.querySelector(".key .unknown").tagName === "path"; })()`,
		"links are underlined": `getComputedStyle(document.querySelector("#files a")).textDecorationLine === "underline"`,
	} {
		if got := tab.Text(expression); got != "true" {
			t.Errorf("for the condition %q, the browser returned %s, want true", what, got)
		}
	}
	clean(t, tab)
}

// On a narrow screen, the verdicts of the checks and the evidence of the faults must be visible without horizontal scrolling.
func TestVerdictsAndEvidenceAreVisibleOnANarrowScreen(t *testing.T) {
	tab := open(t, violating(t), 400, "light")
	for _, words := range []string{"#checks td.verdict", "#checks td.long", "#faults td.long", "#again", ".badge", "header dd"} {
		x, _, width, _ := box(tab, words)
		if width == 0 || x < 0 || x+width > 400 {
			t.Errorf("%s must fit on a screen of 400 pixels, but extends from %v to %v", words, x, x+width)
		}
	}
	if size := tab.Text(`(() => { const t = document.querySelector("#timeline .tick"), m = t.getScreenCTM(); return parseFloat(getComputedStyle(t).fontSize) * m.a; })()`); strings.HasPrefix(size, "6") || strings.HasPrefix(size, "7") {
		t.Errorf("the text of the chart is only %s pixels high, want at least 8", size)
	}
	tab.Picture("fail-narrow")
	clean(t, tab)
}
