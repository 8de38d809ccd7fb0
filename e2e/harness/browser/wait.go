package browser

import (
	"fmt"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
)

// Follow clicks an element that leads to another page.
func (p *Page) Follow(selector string) {
	p.t.Helper()
	p.Leave("document.querySelector('" + selector + "').click()")
	if p.interrupted() {
		p.Reload()
	}
}

// WaitFor waits until an expression is true.
func (p *Page) WaitFor(what, expression string) {
	p.t.Helper()
	clienttest.WaitFor(p.t, what, func() error {
		if p.Eval(expression) != "true" {
			return fmt.Errorf("the console shows %q", p.Lines())
		}
		return nil
	})
}

// Expect waits until a JavaScript expression evaluates to want.
func (p *Page) Expect(expression, want string) {
	p.t.Helper()
	clienttest.WaitFor(p.t, expression+" to be "+want, func() error {
		if got := p.Eval(expression); got != want {
			return unexpectedValueError{p, got}
		}
		return nil
	})
}

// WaitForText waits until an element that the selector finds contains the text.
func (p *Page) WaitForText(selector, text string) {
	p.t.Helper()
	p.Expect(fmt.Sprintf("[...document.querySelectorAll(%q)].some(found => found.textContent.includes(%q))", selector, text), "true")
}

// unexpectedValueError describes a page on which an expression has the wrong value. It reads the text of the
// page only when it is printed, because reading the text forces a layout.
type unexpectedValueError struct {
	page *Page
	got  string
}

func (e unexpectedValueError) Error() string {
	return fmt.Sprintf("it is %s; the page shows %s; %s", e.got, e.page.Eval("document.body.innerText"), e.page.Lines())
}

// Leave runs a script that leads to another page, and waits until that page has loaded.
func (p *Page) Leave(script string) {
	p.t.Helper()
	p.load(func() { p.Eval(script) })
}
