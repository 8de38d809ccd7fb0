// Package ports gives loopback ports to tests whose nodes must know their
// addresses before they listen, and must find them free after a restart.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
)

// Below the ports that systems give to outgoing connections (Linux: 32768 and
// up): none of those may take the port of a node that is down for a moment.
const (
	lowest  = 12_000
	highest = 32_000
)

// Claim returns the first of n consecutive unused ports. No Claim, in
// this or another process, returns one of them before release is called or the
// process ends.
func Claim(n int) (first int, release func(), err error) {
	for range 1000 {
		first = lowest + rand.IntN(highest-lowest-n)
		if release, err = claim(first, n); err == nil {
			return first, release, nil
		}
	}
	return 0, nil, fmt.Errorf("no %d free ports in a row: %w", n, err)
}

// claim holds the UDP ports of the same numbers. TCP has its own, so the
// owner can listen there whenever it likes.
func claim(first, n int) (release func(), err error) {
	var held []net.PacketConn
	release = func() {
		for _, conn := range held {
			_ = conn.Close() // nothing was written
		}
	}
	for port := first; port < first+n; port++ {
		conn, err := net.ListenPacket("udp", Address(port))
		if err != nil {
			release()
			return nil, err
		}
		held = append(held, conn)
		if err := unused(port); err != nil {
			release()
			return nil, err
		}
	}
	return release, nil
}

// unused returns an error if a TCP port is in use.
func unused(port int) error {
	// A child that is forked meanwhile would keep the port bound until it executes.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.Listen("tcp", Address(port))
	if err != nil {
		return err
	}
	return l.Close()
}

// Address returns the loopback address of a port.
func Address(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// Addresses returns n addresses that are reserved for a test until it ends.
func Addresses(t testing.TB, n int) []string {
	t.Helper()
	first, release, err := Claim(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return List(first, n)
}

// List returns the loopback addresses of n consecutive ports.
func List(first, n int) []string {
	addresses := make([]string, n)
	for i := range addresses {
		addresses[i] = Address(first + i)
	}
	return addresses
}
