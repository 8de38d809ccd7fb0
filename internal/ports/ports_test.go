package ports

import (
	"net"
	"testing"
)

func TestClaim(t *testing.T) {
	first, release, err := Claim(3)
	if err != nil {
		t.Fatal(err)
	}
	for port := first; port < first+3; port++ {
		if _, err := claim(port, 1); err == nil {
			t.Errorf("port %d was claimed twice", port)
		}
		l, err := net.Listen("tcp", Address(port))
		if err != nil {
			t.Fatalf("the owner cannot listen: %v", err)
		}
		defer l.Close()
	}
	release()
	if _, err := claim(first, 1); err == nil {
		t.Error("a port was claimed where somebody listens")
	}
}

func TestAddresses(t *testing.T) {
	seen := map[string]bool{}
	for range 100 {
		for _, address := range Addresses(t, 2) {
			if seen[address] {
				t.Errorf("%s was given twice", address)
			}
			seen[address] = true
		}
	}
}
