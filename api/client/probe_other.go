//go:build !unix

package client

import "net"

// canProbe reports whether isQuiet works.
const canProbe = false

func isQuiet(net.Conn) bool { return false }
