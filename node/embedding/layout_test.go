package embedding

import (
	"testing"

	"github.com/kissvdb/kissvdb/api/access"
)

func TestAllNamesAreBookkeeping(t *testing.T) {
	f := newFixture(t, nil)
	f.fake.Fail(faults{Poison: "poison"})
	f.put("1", "a", "This is poison", "This is harmless")
	f.ready()
	names := f.reserved()
	if len(names) != 6 {
		t.Errorf("the names are %q, want one for each line of the layout", names)
	}
	for _, name := range names {
		if !access.IsBookkeeping(name) {
			t.Errorf("%s counts as a user's data", name)
		}
	}
}
