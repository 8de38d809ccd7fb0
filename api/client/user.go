package client

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

// maxReplacements limits how often in a row a call replaces a refused token.
const maxReplacements = 2

// KeepUser returns a client that acts for the user whose token Config.Token returns now, even if that function
// later returns another user's token. The client and its streams use the token until it is refused, and replace it
// only with a token of the same user. If c already keeps a user, or has no Config.Token, the result is c.
//
// Every single call, SQL transaction, lock and job keeps its user by itself. KeepUser is for a sequence of calls.
func (c *Client) KeepUser() *Client {
	if c.userToken != nil || c.core.cfg.Token == nil {
		return c
	}
	s := *c
	s.userToken = &atomic.Pointer[string]{}
	s.userToken.Store(new(c.core.credential()))
	return &s
}

// credential returns the program's current API key or token.
func (c *core) credential() string {
	if c.cfg.Token != nil {
		return c.cfg.Token()
	}
	return c.cfg.APIKey
}

// firstCredential returns the API key or token with which a call begins.
func (c *Client) firstCredential() string {
	if c.userToken != nil {
		return *c.userToken.Load()
	}
	return c.core.credential()
}

// supersededIn reports whether a new call of origin would have another user or other permissions than c keeps.
func (c *Client) supersededIn(origin *Client) bool {
	fresh := origin.firstCredential()
	return fresh != "" && grants(fresh) != grants(c.firstCredential())
}

// replaceToken handles the error of an attempt. It reports whether the call's token was refused and has been
// replaced by another token of the same user.
func (k *call) replaceToken(err error) bool {
	return k.noteRefusal(err) && k.adopt(k.core.credential())
}

// adopt replaces the call's refused token if the call may continue with the fresh token, and reports whether it has.
func (k *call) adopt(fresh string) bool {
	now := situation{writingCall: k.request.kind != read && k.request.hasSQLCall(), unknown: k.unknown}
	if !now.allows(k.credential, fresh) {
		return false
	}
	k.credential = fresh
	if k.userToken != nil {
		k.userToken.Store(&fresh)
	}
	return true
}

// noteRefusal passes the call's token to Config.OnRefused if err refuses that token. It reports whether the call
// should then ask for another token.
func (k *call) noteRefusal(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok || k.credential == "" {
		return false
	}
	forbidden := refused.Status == http.StatusForbidden && refused.Code == ErrForbidden
	refusesToken := refused.Status == http.StatusUnauthorized || forbidden && k.request.hasSQLCall()
	if !refusesToken {
		k.refusals = 0
		return false
	}
	if k.core.cfg.OnRefused != nil {
		k.core.cfg.OnRefused(k.credential)
	}
	k.refusals++
	return k.refusals <= maxReplacements
}

// callsSet reports whether the request has a CALL whose text is stored in the database, and not in the token.
func (k *call) callsSet() bool {
	claims := claimsOf(k.credential)
	return claims != nil && claims.sql()["statements"] == nil && k.request.hasSQLCall()
}

// hasSQLCall reports whether r contains the SQL statement CALL, or stands for it as a file's request does. It parses
// the HTTP request, so that it works for [Client.Call] too.
func (r *request) hasSQLCall() bool {
	if strings.HasPrefix(r.path, "/v1/file/") {
		return true
	}
	if !strings.HasPrefix(r.path, "/v1/sql/") {
		return false
	}
	type statement struct{ SQL string }
	var body struct {
		statement
		Statements []statement
	}
	_ = json.Unmarshal(r.body, &body) // Ignore the error: a node rejects a malformed body anyway.
	isCall := func(s statement) bool { return strings.HasPrefix(s.SQL, "CALL ") }
	return isCall(body.statement) || slices.ContainsFunc(body.Statements, isCall)
}
