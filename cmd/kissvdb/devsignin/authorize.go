package devsignin

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// authorize shows the form, and sends the user back to the page with a code once the form is complete. The provider
// keeps no session, so that each sign-in can choose another user.
func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	back, err := p.checkRequest(r.Form)
	if err != nil {
		showMessage(w, http.StatusBadRequest, "The page's request is refused: "+err.Error()+".")
		return
	}
	if r.Form.Get("prompt") == "none" {
		sendBack(w, r, back, url.Values{"error": {"login_required"}})
		return
	}
	if !r.PostForm.Has("name") {
		showForm(w, http.StatusOK, r, "")
		return
	}
	if http.NewCrossOriginProtection().Check(r) != nil {
		showMessage(w, http.StatusForbidden, "Only the provider's own form can sign a user in.")
		return
	}
	claims, err := parseUser(r.PostForm.Get("name"), r.PostForm.Get("claims"))
	if err != nil {
		showForm(w, http.StatusBadRequest, r, "The sign-in has failed: "+err.Error()+".")
		return
	}
	code := p.codes.add(grant{
		user: claims, redirectURI: r.Form.Get("redirect_uri"), challenge: r.Form.Get("code_challenge"), nonce: r.Form.Get("nonce"),
	})
	sendBack(w, r, back, url.Values{"code": {code}})
}

// checkRequest checks the parameters of an authorization request, and returns the page's address. A mistake is shown
// instead of being sent to the page, because the user is the page's developer.
func (p *Provider) checkRequest(params url.Values) (*url.URL, error) {
	back, err := parseRedirect(params, "redirect_uri")
	switch {
	case err != nil:
		return nil, err
	case params.Get("client_id") != p.clientID:
		return nil, fmt.Errorf("client_id must be %s", p.clientID)
	case params.Get("response_type") != "code":
		return nil, errors.New("response_type must be code")
	case params.Has("response_mode") && params.Get("response_mode") != "query":
		return nil, errors.New("response_mode must be query")
	case params.Has("code_challenge") && params.Get("code_challenge_method") != "S256":
		return nil, errors.New("code_challenge_method must be S256")
	}
	return back, nil
}

// logout has no session to end, and only sends the user back.
func (p *Provider) logout(w http.ResponseWriter, r *http.Request) {
	const param = "post_logout_redirect_uri"
	if !r.Form.Has(param) {
		showMessage(w, http.StatusOK, "You are signed out.")
		return
	}
	back, err := parseRedirect(r.Form, param)
	if err != nil {
		showMessage(w, http.StatusBadRequest, "The page's request is refused: "+err.Error()+".")
		return
	}
	sendBack(w, r, back, url.Values{})
}

// parseRedirect returns the address in the named parameter, provided that it is on this machine.
func parseRedirect(params url.Values, name string) (*url.URL, error) {
	back, ok := parseLoopback(params.Get(name))
	if !ok {
		return nil, fmt.Errorf("%s must be a loopback address such as http://localhost:5173/, but is %q", name, params.Get(name))
	}
	return back, nil
}

// sendBack redirects to the page, and adds the answer and the request's state to the page's own query.
func sendBack(w http.ResponseWriter, r *http.Request, back *url.URL, answer url.Values) {
	if r.Form.Has("state") {
		answer.Set("state", r.Form.Get("state"))
	}
	if back.RawQuery != "" && len(answer) > 0 {
		back.RawQuery += "&"
	}
	back.RawQuery += answer.Encode()
	http.Redirect(w, r, back.String(), http.StatusFound)
}
