package peer

import "testing"

func TestFoundingHashIgnoresOrder(t *testing.T) {
	a := []Member{{"n1", "h1:1"}, {"n2", "h2:1"}}
	b := []Member{{"n2", "h2:1"}, {"n1", "h1:1"}}
	c := []Member{{"n1", "h1:1"}, {"n2", "h2:2"}}
	if FoundingHash(a) != FoundingHash(b) || FoundingHash(a) == FoundingHash(c) {
		t.Fatal("the founding hash must depend on the members only")
	}
	if FoundingHash(nil) != ([8]byte{}) {
		t.Fatal("no list, no hash")
	}
}
