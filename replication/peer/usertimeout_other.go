//go:build !linux

package peer

import "syscall"

// setUserTimeout does nothing: this system has no TCP_USER_TIMEOUT.
func setUserTimeout(string, string, syscall.RawConn) error { return nil }
