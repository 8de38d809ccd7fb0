//go:build !unix

package client

import "net"

// canProbe reports whether isQuiet is supported on this platform.
const canProbe = false

func isQuiet(net.Conn) bool { return false }
