//go:build unix

package client

import (
	"errors"
	"net"
	"syscall"
)

// canProbe reports whether isQuiet is supported on this platform.
const canProbe = true

// isQuiet reports, without waiting, whether the peer of an idle socket has neither closed it nor written to it.
func isQuiet(socket net.Conn) (quiet bool) {
	raw, err := socket.(*net.TCPConn).SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Read(func(fd uintptr) bool {
		_, err := syscall.Read(int(fd), make([]byte, 1))
		quiet = errors.Is(err, syscall.EAGAIN)
		return true
	})
	return quiet && err == nil
}
