package commands

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/devsignin"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// devProviderOffset is the distance from the first node's port to the OpenID provider's port.
	devProviderOffset = 2
	devClientID       = "kissvdb-dev"
)

// These files in the data folder hold the keys that outlive a run.
const (
	appKeyFile    = "app-key"
	signInKeyFile = "sign-in-key"
)

// AfterApply gives an application's cluster its defaults. An empty flag turns a set or the API key off.
func (c *Dev) AfterApply(ctx *kong.Context) error {
	isUnset := func(flag, value string) bool { return value == "" && countFlags(ctx, flag) == 0 }
	switch {
	case c.Types == "" && !isUnset("types", ""):
		return usage.Invalid("--types", "must not be empty")
	case c.Types != "" && c.App == "":
		return usage.Invalid("--types", "needs --app")
	case isUnset("app", string(c.App)):
		return nil
	case c.App == "":
		return usage.Invalid("--app", "must not be empty")
	case isUnset("api-key", string(c.APIKey)):
		c.APIKey, c.keepsKey = settings.Secret(rand.Text()+rand.Text()), true
	case c.APIKey == "":
		return nil // Sets need an API key.
	}
	if isUnset("public-sql-set", c.PublicSQLSet) {
		c.PublicSQLSet = "public"
	}
	if isUnset("oidc-sql-set", c.OIDCSQLSet) {
		c.OIDCSQLSet = "app"
	}
	if c.OIDCSQLSet != "" {
		c.OIDCIssuer = cmp.Or(c.OIDCIssuer, c.ownIssuer())
		c.OIDCAudience = cmp.Or(c.OIDCAudience, devClientID)
	}
	return nil
}

func (c *Dev) ownIssuer() string { return loopbackURL(c.Port + devProviderOffset) }

// runsProvider reports whether the users sign in at the provider for development.
func (c *Dev) runsProvider() bool {
	ownNames := []string{c.ownIssuer(), fmt.Sprintf("http://localhost:%d", c.Port+devProviderOffset)}
	return c.App != "" && c.OIDCSQLSet != "" && slices.Contains(ownNames, c.OIDCIssuer)
}

// keepAPIKey stores the generated API key, unless an earlier run has stored a key, which it then uses.
func (c *Dev) keepAPIKey() error {
	if !c.keepsKey {
		return nil
	}
	file := filepath.Join(string(c.DataDir), appKeyFile)
	text, err := keep(file, func() ([]byte, error) { return []byte(c.APIKey), nil })
	if err != nil {
		return err
	}
	if c.APIKey = settings.Secret(strings.TrimSpace(string(text))); c.APIKey == "" {
		return fmt.Errorf("%s is empty; delete it to get another key", file)
	}
	return nil
}

// keep returns the content of a file. A missing file is created, and only its owner can read it.
func keep(file string, create func() ([]byte, error)) ([]byte, error) {
	content, err := os.ReadFile(file)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	if content, err = create(); err != nil {
		return nil, err
	}
	return content, durable.Write(file, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// startProvider starts the OpenID provider for development, if the cluster uses it.
func (c *Dev) startProvider() (stop func(), err error) {
	if !c.runsProvider() {
		return func() {}, nil
	}
	file := filepath.Join(string(c.DataDir), signInKeyFile)
	key, err := keep(file, devsignin.NewKey)
	if err != nil {
		return nil, err
	}
	provider, err := devsignin.New(c.OIDCIssuer, c.OIDCAudience, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; delete it to get another key", file, err)
	}
	listener, err := listenFor("the OpenID provider", c.Port+devProviderOffset)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: provider, ReadTimeout: callTimeout, WriteTimeout: callTimeout}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(listener) // It ends when the server is closed.
	}()
	return func() {
		_ = server.Close() // Only closing the listener can fail.
		<-done
	}, nil
}
