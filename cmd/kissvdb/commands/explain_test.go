package commands

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

func TestExplain(t *testing.T) {
	const shortage = "n1 uses 180 of its 256 MiB of memory; the largest parts are idempotency_keys 120 MiB: " +
		"wait until idempotency keys are forgotten, or give it more memory"
	for want, err := range map[string]*client.Error{
		"overloaded: too many; try again later": {Code: client.ErrOverloaded, Message: "too many"},
		"not_enabled: set DOCSTORE_ENABLED=1":   {Code: client.ErrNotEnabled, Message: "set DOCSTORE_ENABLED=1"},
		"insufficient_storage: " + shortage:     {Code: client.ErrInsufficientStorage, Message: shortage},
	} {
		if got := Explain(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestExplainCallWithoutToken(t *testing.T) {
	err := &client.Error{Code: "sqlite_error", Message: `near "CALL": syntax error`}
	if got := Explain(err); !strings.Contains(got, "kissvdb token --sql-set") {
		t.Errorf("%q does not say how to get a token", got)
	}
	if got := Explain(err); !strings.Contains(got, "a public query is called without a key") {
		t.Errorf("%q does not say how to call a public query", got)
	}
}
