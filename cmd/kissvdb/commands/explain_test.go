package commands

import (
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
		if got := explain(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
