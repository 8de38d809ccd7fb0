package wan

import (
	"bytes"
	"regexp"
)

// A connection between KissVDB nodes begins with the preface that package replication/peer defines. The
// sender's id starts at prefaceIDOffset, and the byte before it holds the id's length.
const (
	prefaceMagic    = "KISSPEER"
	prefaceIDOffset = 54
)

// etcdSender matches the header in which a node of etcd names the address that it advertises.
var etcdSender = regexp.MustCompile(`(?i)\nX-PeerURLs: http://(\S+)`)

// dialer returns the id of the node whose connection begins with greeting, or "" if the sender is unknown.
// The source address cannot identify the node, because all nodes run on the same host.
func (n *Network) dialer(greeting []byte) string {
	if bytes.HasPrefix(greeting, []byte(prefaceMagic)) && len(greeting) >= prefaceIDOffset {
		if end := prefaceIDOffset + int(greeting[prefaceIDOffset-1]); end <= len(greeting) {
			return string(greeting[prefaceIDOffset:end])
		}
	}
	if match := etcdSender.FindSubmatch(greeting); match != nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.nodes[string(match[1])]
	}
	return ""
}
