package devsignin

import (
	"html/template"
	"net/http"
)

const pageTemplate = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Sign in for development</title>
<link rel="icon" href="data:,">
<style>
  :root { color-scheme: light dark; font: 1rem/1.5 system-ui, sans-serif; }
  body { max-width: 28rem; margin: 4rem auto; padding: 0 1rem; overflow-wrap: anywhere; }
  input, textarea, button { box-sizing: border-box; width: 100%; margin-bottom: 1rem; padding: .5rem; font: inherit; }
  [role=alert] { font-weight: bold; }
</style>
<h1>Sign in for development</h1>
{{with .Message}}<p role="alert">{{.}}</p>{{end}}
{{with .Form}}
<form method="post" action="/authorize">
  <p>Any name works, without a password. Statements get it as <code>:_sub</code>, and each claim as <code>:_claim_NAME</code>.</p>
  <label>Name <input type="text" name="name" value="{{.Name}}" required autofocus autocapitalize="none"></label>
  <label>Claims in JSON, optional
    <textarea name="claims" rows="3" placeholder='{"email": "ana@example.com", "groups": ["staff"]}'>{{.Claims}}</textarea></label>
  {{range $name, $value := .Request}}<input type="hidden" name="{{$name}}" value="{{$value}}">{{end}}
  <button type="submit">Sign in</button>
</form>
{{end}}
</html>
`

// page holds the values of pageTemplate.
type page struct {
	Message string
	Form    *form
}

// form holds what the user has typed, and the parameters of the authorization request.
type form struct {
	Name, Claims string
	Request      map[string]string
}

func showMessage(w http.ResponseWriter, status int, message string) {
	show(w, status, page{Message: message})
}

func showForm(w http.ResponseWriter, status int, r *http.Request, problem string) {
	f := &form{Name: r.PostForm.Get("name"), Claims: r.PostForm.Get("claims"), Request: map[string]string{}}
	for _, name := range []string{
		"client_id", "redirect_uri", "response_type", "state", "nonce", "code_challenge", "code_challenge_method",
	} {
		if r.Form.Has(name) {
			f.Request[name] = r.Form.Get(name)
		}
	}
	show(w, status, page{Message: problem, Form: f})
}

func show(w http.ResponseWriter, status int, values page) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'none'")
	w.WriteHeader(status)
	_ = template.Must(template.New("").Parse(pageTemplate)).Execute(w, values) // It fails only if the client has left.
}
