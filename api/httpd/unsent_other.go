//go:build !linux && !darwin

package httpd

import "net"

// limitUnsent does nothing, because this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(net.Conn) {}
