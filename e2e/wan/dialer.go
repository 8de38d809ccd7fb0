package wan

import (
	"bytes"
	"regexp"
)

// A connection between nodes of KissVDB begins with the preface of package replication/peer, which
// has the sender's id after a byte with its length.
const (
	prefaceMagic    = "KISSPEER"
	prefaceIDOffset = 54
)

// etcdSender matches the header in which a node of etcd names the address that it advertises.
var etcdSender = regexp.MustCompile(`(?i)\nX-PeerURLs: http://(\S+)`)

// dialer returns the id of the node whose connection begins with greeting. The source address
// cannot tell, because all nodes have the same. Unknown senders share the empty id.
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
