package devsignin

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

const (
	pageURL = "http://localhost:5173/app?tab=1"
	// These values are the example of RFC 7636.
	verifier  = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"
	challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
)

// site is a running provider.
type site struct {
	t   *testing.T
	url string
}

func newKey(t *testing.T) []byte {
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func serve(t *testing.T, key []byte) site {
	server := httptest.NewUnstartedServer(nil)
	provider, err := New("http://"+server.Listener.Addr().String(), "page", key)
	if err != nil {
		t.Fatal(err)
	}
	server.Config.Handler = provider
	server.Start()
	t.Cleanup(server.Close)
	return site{t, server.URL}
}

type answer struct {
	status int
	header http.Header
	body   string
}

// send posts a form, or gets the path if form is nil. The header consists of names and values. It follows no redirect.
func (s site) send(path string, form url.Values, header ...string) answer {
	s.t.Helper()
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(form.Encode()))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	request.Host = request.Header.Get("Host")
	response, err := http.DefaultTransport.RoundTrip(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return answer{response.StatusCode, response.Header, string(body)}
}

// with returns a copy of params with the given names and values.
func with(params url.Values, changes ...string) url.Values {
	params = maps.Clone(params)
	for i := 0; i < len(changes); i += 2 {
		params.Set(changes[i], changes[i+1])
	}
	return params
}

func authorization(changes ...string) url.Values {
	return with(url.Values{
		"client_id": {"page"}, "redirect_uri": {pageURL}, "response_type": {"code"}, "state": {"a b&c"}, "nonce": {"once"},
		"code_challenge": {challenge}, "code_challenge_method": {"S256"},
	}, changes...)
}

// signIn submits the form, and returns the request that exchanges the code.
func (s site) signIn(name, claims string) url.Values {
	s.t.Helper()
	got := s.send("/authorize", authorization("name", name, "claims", claims))
	back, err := url.Parse(got.header.Get("Location"))
	if err != nil || !strings.HasPrefix(back.String(), pageURL+"&code=") || back.Query().Get("state") != "a b&c" {
		s.t.Fatalf("the form is answered with %v", got)
	}
	return url.Values{
		"grant_type": {"authorization_code"}, "client_id": {"page"}, "redirect_uri": {pageURL},
		"code": {back.Query().Get("code")}, "code_verifier": {verifier},
	}
}

type tokens struct {
	ID      string `json:"id_token"`
	Refresh string `json:"refresh_token"`
	Error   string `json:"error"`
}

func (s site) exchange(params url.Values) (got tokens) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.send("/token", params).body), &got); err != nil {
		s.t.Fatal(err)
	}
	return got
}

func (s site) refresh(token string) tokens {
	s.t.Helper()
	return s.exchange(url.Values{"grant_type": {"refresh_token"}, "client_id": {"page"}, "refresh_token": {token}})
}

func TestTokens(t *testing.T) {
	key := newKey(t)
	s := serve(t, key)
	first := s.exchange(s.signIn(" Ana Núñez ", `{"n": 9007199254740993, "groups": ["staff"]}`))
	restarted := serve(t, key)
	second := restarted.refresh(first.Refresh)
	for token, nonce := range map[string]any{first.ID: "once", second.ID: nil} {
		claims := jwt.MapClaims{}
		if _, _, err := jwt.NewParser(jwt.WithJSONNumber()).ParseUnverified(token, claims); err != nil {
			t.Fatal(err)
		}
		if claims["sub"] != "Ana Núñez" || claims["name"] != "Ana Núñez" || claims["aud"] != "page" ||
			claims["n"] != json.Number("9007199254740993") || claims["nonce"] != nonce {
			t.Errorf("the claims are %v", claims)
		}
	}
	if one, next := s.refresh(first.Refresh), s.refresh(first.Refresh); one.ID == next.ID {
		t.Error("two renewals give the same token")
	}
	if s.send("/keys", nil).body != restarted.send("/keys", nil).body {
		t.Error("the restart has changed the keys")
	}
	if got := s.send("/userinfo", nil, "Authorization", "Bearer "+first.ID); !strings.Contains(got.body, `"groups":["staff"]`) {
		t.Errorf("userinfo: %v", got)
	}
	if got := s.send("/userinfo", nil, "Authorization", "Bearer "+first.Refresh); got.status != http.StatusUnauthorized {
		t.Errorf("a refresh token passes as an access token: %v", got)
	}
	for what, got := range map[string]tokens{"an ID token": s.refresh(first.ID), "another key": serve(t, newKey(t)).refresh(first.Refresh)} {
		if got.Error != "invalid_grant" {
			t.Errorf("a renewal with %s gives %v", what, got)
		}
	}
}

func TestCodes(t *testing.T) {
	s := serve(t, newKey(t))
	for _, c := range [][3]string{
		{"code", "", "invalid_grant"},
		{"code_verifier", "", "invalid_grant"},
		{"code_verifier", challenge, "invalid_grant"},
		{"redirect_uri", "http://localhost:5174/", "invalid_grant"},
		{"client_id", "another", "invalid_client"},
		{"grant_type", "password", "unsupported_grant_type"},
	} {
		if got := s.exchange(with(s.signIn("ana", ""), c[0], c[1])); got != (tokens{Error: c[2]}) {
			t.Errorf("%q: %v", c, got)
		}
	}
	oldest, newest := s.signIn("ana", ""), url.Values{}
	for range maxCodes {
		newest = s.signIn("ana", "")
	}
	if s.exchange(oldest).ID != "" {
		t.Error("the codes have no limit")
	}
	if first, second := s.exchange(newest), s.exchange(newest); first.ID == "" || second.ID != "" {
		t.Errorf("a code gives %v, and then %v", first, second)
	}
}

func TestOnlyLoopback(t *testing.T) {
	s := serve(t, newKey(t))
	for address, allowed := range map[string]bool{
		"http://localhost:5173": true, "https://127.0.0.1:8443": true, "http://[::1]:3000": true,
		"": false, "null": false, "/page": false, "//localhost": false, "https://example.com": false, "http://192.168.1.2:5173": false,
		"http://localhost.example.com": false, "http://127.0.0.1.example.com": false, "http://localhost@example.com": false,
		`http://example.com\@localhost`: false, "http://example.com#@localhost": false, "javascript://localhost/%0Aalert(1)": false,
	} {
		form, redirect := http.StatusBadRequest, http.StatusBadRequest
		if allowed {
			form, redirect = http.StatusOK, http.StatusFound
		}
		request := authorization("redirect_uri", address)
		expect := func(what string, got answer, want int) {
			if got.status != want || got.header.Get("Location") != "" && want != http.StatusFound {
				t.Errorf("%s with %q: %d, %v", what, address, got.status, got.header)
			}
		}
		expect("the form", s.send("/authorize?"+request.Encode(), nil), form)
		expect("a sign-in", s.send("/authorize", with(request, "name", "ana")), redirect)
		expect("a silent sign-in", s.send("/authorize?prompt=none&"+request.Encode(), nil), redirect)
		expect("a sign-out", s.send("/logout?post_logout_redirect_uri="+url.QueryEscape(address), nil), redirect)
		if got := s.send("/token", url.Values{}, "Origin", address).header.Get("Access-Control-Allow-Origin"); (got != "") != allowed {
			t.Errorf("CORS for %q: %q", address, got)
		}
	}
	for host, want := range map[string]int{"localhost:9919": 200, "[::1]": 200, "example.com": 400, "localhost.example.com:9919": 400} {
		for _, path := range []string{"/", "/keys", "/.well-known/openid-configuration", "/authorize?" + authorization().Encode()} {
			if got := s.send(path, nil, "Host", host); got.status != want {
				t.Errorf("%s at %s: %d", path, host, got.status)
			}
		}
	}
	if got := s.send("/authorize", authorization("name", "ana"), "Sec-Fetch-Site", "cross-site"); got.status != http.StatusForbidden {
		t.Errorf("the form of another site: %v", got)
	}
}

// TestMistakes checks that each mistake is explained, and that the explanation keeps the user's text as text.
func TestMistakes(t *testing.T) {
	s := serve(t, newKey(t))
	const markup = `"></textarea><script>alert(1)</script>`
	for _, c := range [][3]string{
		{"client_id", "another", "client_id must be page"},
		{"response_type", "token", "response_type must be code"},
		{"response_mode", "fragment", "response_mode must be query"},
		{"code_challenge_method", "plain", "must be S256"},
		{"redirect_uri", markup, "must be a loopback address"},
		{"name", " ", "the name is empty"},
		{"name", markup + "\n.", "one line"},
		{"name", strings.Repeat("a", maxNameBytes+1), "one line"},
		{"claims", markup, "must be a JSON object"},
		{"claims", "null", "must be a JSON object"},
		{"claims", "[]", "must be a JSON object"},
		{"claims", `{"a":1,"a":2}`, "must be a JSON object"},
		{"claims", `{"exp":1}`, "only the provider can set the claim exp"},
		{"claims", strings.Repeat("a", maxClaimsBytes+1), "more than 4096 bytes"},
		{"claims", strings.Repeat("a", maxBodyBytes), "too large"},
	} {
		got := s.send("/authorize", authorization("name", markup, "state", markup, c[0], c[1]))
		if got.status != http.StatusBadRequest || !strings.Contains(got.body, c[2]) || strings.Contains(got.body, "<script") {
			t.Errorf("%.60q: %v", c, got)
		}
	}
}
