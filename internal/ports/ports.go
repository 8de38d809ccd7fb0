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

// The port range lies below the ephemeral ports (32768 and up on Linux), so that an outgoing connection
// cannot take the port of a node that is briefly down.
const (
	lowest  = 12_000
	highest = 32_000
)

// Claim reserves n consecutive unused ports and returns the first. No other call to Claim, in any process,
// returns these ports until release is called or this process exits.
func Claim(n int) (first int, release func(), err error) {
	for range 1000 {
		first = lowest + rand.IntN(highest-lowest-n)
		if release, err = claim(first, n); err == nil {
			return first, release, nil
		}
	}
	return 0, nil, fmt.Errorf("no %d free ports in a row: %w", n, err)
}

// claim reserves n TCP ports, starting at first, by binding the UDP ports with the same numbers as locks.
// The TCP ports stay free, so the caller can listen on them at any time.
func claim(first, n int) (release func(), err error) {
	var held []net.PacketConn
	release = func() {
		for _, conn := range held {
			_ = conn.Close() // Nothing was written, so the error does not matter.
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
	// Block forks: a child process would inherit the listener and keep the port bound until it calls exec.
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

// Pair returns the two ends of one loopback connection.
func Pair() (near, far net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if near, err = net.Dial("tcp", l.Addr().String()); err != nil {
		return nil, nil, err
	}
	for {
		if far, err = l.Accept(); err != nil {
			near.Close()
			return nil, nil, err
		}
		if far.RemoteAddr().String() == near.LocalAddr().String() {
			return near, far, nil
		}
		far.Close() // This connection comes from another process, not from the dial above.
	}
}
