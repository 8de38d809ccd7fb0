package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Every connection begins with a handshake: the dialing side sends a message that identifies it, called the
// preface, and the other side replies in the same format. The header is the same in all protocol versions, so that
// a node can tell a peer of another version why it is refused:
//
//	magic    8 bytes  "KISSPEER"
//	version  u16
//	code     u8       preface: kind of connection; reply: status
//	length   u16      size of the body in bytes
//
// Body of version 1 (integers big-endian):
//
//	cluster  16 bytes, zero = not known yet
//	founding  8 bytes, hash of the founding list, zero = none
//	machine   8 bytes, hash of the state machine's version, zero = any
//	boot     u64
//	node     u8 length and bytes: the sender
//	want     u8 length and bytes: the node that is expected, empty = any;
//	         in a reply of statusBusy: the reason

const (
	peerMagic      = "KISSPEER"
	peerVersion    = 1
	prefaceHeadLen = len(peerMagic) + 2 + 1 + 2
	prefaceFixed   = 16 + 8 + 8 + 8
	maxPrefaceBody = prefaceFixed + 2*(1+255)
)

// Kind is what a connection is for.
type Kind uint8

// The kinds of connections.
const (
	KindRaft  Kind = iota + 1 // raft's own messages
	kindRPC                   // calls made with Port.Call
	kindProbe                 // a handshake that only checks whether the node answers
)

// Status is the result of a handshake, which is sent in the reply to a preface.
type Status uint8

// The results of a handshake. Every status except StatusOK refuses the connection.
const (
	StatusOK            Status = iota // The connection is accepted.
	StatusWrongCluster                // The nodes have different cluster ids or lists of founders.
	StatusWrongNode                   // The dialer expects another id, or both nodes have the same id.
	StatusUnknownMember               // The peer is not in the cluster configuration.
	statusWrongVersion
	statusBusy             // This status stands in for those that version 0.1 does not know; see compat.go.
	StatusWrongMachine     // The nodes have different versions of the state machine.
	statusWrongCertificate // The peer's certificate was issued for another node.

	StatusStarting // The node is not ready to answer yet.
	statusStopping
	statusTooManyConns // The dialer already has too many connections to the node.
	StatusHalted       // The node has stopped raft because its data has diverged.
)

var statusNames = [...]string{
	StatusOK:            "ok",
	StatusWrongCluster:  "another cluster, or another list of CLUSTER_PEERS",
	StatusWrongNode:     "another NODE_ID than is expected at this address",
	StatusUnknownMember: "not a member of the cluster",
	statusWrongVersion:  "another protocol version: the older node has to be updated",
	statusBusy:          "it is starting or stopping, or has too many connections",
	StatusStarting:      "it is starting",
	StatusHalted:        "it has halted",
	statusStopping:      "it is stopping",
	statusTooManyConns:  "it has too many connections from this node",
	StatusWrongMachine:  "another version, whose data may differ",

	statusWrongCertificate: "the certificate is not for this node",
}

// String explains the status to an operator.
func (s Status) String() string {
	if int(s) < len(statusNames) {
		return statusNames[s]
	}
	return fmt.Sprintf("status %d", uint8(s))
}

// Preface is the handshake message that identifies a node at the beginning of a connection. In a reply, Kind is not
// set, and the field "want" is used only to give the reason for statusBusy.
type Preface struct {
	Kind     Kind
	Cluster  ClusterID
	Founding [8]byte
	Machine  [8]byte
	Boot     uint64
	Node     string
	want     string
}

var (
	errNotPeer        = errors.New("not the preface of a peer")
	errPeerVersion    = errors.New("another protocol version")
	errPrefaceTooLong = errors.New("a node id is longer than 255 bytes")
)

// appendPreface appends the encoding of p to dst. code is the connection's Kind in a request, and the
// Status in a reply.
func appendPreface(dst []byte, code uint8, p Preface) ([]byte, error) {
	if len(p.Node) > 255 || len(p.want) > 255 {
		return nil, errPrefaceTooLong
	}
	dst = append(dst, peerMagic...)
	dst = binary.BigEndian.AppendUint16(dst, peerVersion)
	dst = append(dst, code)
	dst = binary.BigEndian.AppendUint16(dst, uint16(prefaceFixed+1+len(p.Node)+1+len(p.want)))
	dst = append(dst, p.Cluster[:]...)
	dst = append(dst, p.Founding[:]...)
	dst = append(dst, p.Machine[:]...)
	dst = binary.BigEndian.AppendUint64(dst, p.Boot)
	dst = append(append(dst, uint8(len(p.Node))), p.Node...)
	return append(append(dst, uint8(len(p.want))), p.want...), nil
}

// readPreface reads a preface from r. code is the connection's Kind in a request, and the Status in a reply. If the
// error is errPeerVersion, code is valid but p is not.
func readPreface(r io.Reader) (code uint8, p Preface, err error) {
	var buf [prefaceHeadLen + maxPrefaceBody]byte
	head := buf[:prefaceHeadLen]
	if _, err := io.ReadFull(r, head); err != nil {
		return 0, p, err
	}
	if string(head[:len(peerMagic)]) != peerMagic {
		return 0, p, errNotPeer
	}
	rest := head[len(peerMagic):]
	code = rest[2]
	length := int(binary.BigEndian.Uint16(rest[3:]))
	if binary.BigEndian.Uint16(rest) != peerVersion {
		// Discard the body. Closing a TCP connection with unread data resets the connection, and the peer could
		// then lose the reply that explains the refusal.
		_, err := io.CopyN(io.Discard, r, int64(length))
		return code, p, errors.Join(errPeerVersion, err)
	}
	if length > maxPrefaceBody {
		return 0, p, errNotPeer
	}
	body := buf[prefaceHeadLen : prefaceHeadLen+length]
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, p, err
	}
	p, err = decodePrefaceBody(body)
	return code, p, err
}

func decodePrefaceBody(b []byte) (p Preface, err error) {
	if len(b) < prefaceFixed {
		return p, errNotPeer
	}
	copy(p.Cluster[:], b)
	copy(p.Founding[:], b[16:])
	copy(p.Machine[:], b[24:])
	p.Boot = binary.BigEndian.Uint64(b[32:])
	b = b[prefaceFixed:]
	for _, s := range []*string{&p.Node, &p.want} {
		if len(b) == 0 || len(b) < 1+int(b[0]) {
			return Preface{}, errNotPeer
		}
		*s, b = string(b[1:1+int(b[0])]), b[1+int(b[0]):]
	}
	if len(b) != 0 || p.Node == "" {
		return Preface{}, errNotPeer
	}
	return p, nil
}

// checkNames compares the node ids, cluster ids and state machine versions in the two prefaces. It returns StatusOK
// if the nodes may connect, and otherwise the reason for the refusal.
func checkNames(self, other Preface) Status {
	switch {
	case other.want != "" && other.want != self.Node, other.Node == self.Node:
		return StatusWrongNode
	case other.Cluster.Known() && self.Cluster.Known() && other.Cluster != self.Cluster:
		return StatusWrongCluster
	case other.Machine != self.Machine && other.Machine != [8]byte{} && self.Machine != [8]byte{}:
		return StatusWrongMachine
	}
	return StatusOK
}

// RefusedError means that a peer answered, but that one of the two sides refused the
// connection.
type RefusedError struct {
	Status Status
	byUs   bool
	Remote Preface // the peer's preface; zero if it could not be read
}

// Error implements error.
func (e *RefusedError) Error() string {
	who := "the peer"
	if e.byUs {
		who = "this node"
	}
	msg := fmt.Sprintf("%s refused the connection: %s", who, e.Status)
	if e.Remote.Node != "" {
		msg += fmt.Sprintf(" (the peer is node %q", e.Remote.Node)
		if e.Remote.Cluster.Known() {
			msg += " of cluster " + e.Remote.Cluster.String()
		}
		msg += ")"
	}
	return msg
}

// offerPreface sends this node's preface and returns the peer's reply, which is valid even if the error is a
// *RefusedError. The callback "certified" reports whether the peer has a certificate for the id that it claims. If
// the peer has no such certificate, the rest of its reply is ignored.
func offerPreface(
	rw io.ReadWriter, self Preface, certified func(node string) bool, admit func(Preface) Status,
) (Preface, error) {
	b, err := appendPreface(nil, uint8(self.Kind), self)
	if err != nil {
		return Preface{}, err
	}
	if _, err := rw.Write(b); err != nil {
		return Preface{}, fmt.Errorf("send preface: %w", err)
	}
	code, remote, err := readPreface(rw)
	switch {
	case errors.Is(err, errPeerVersion):
		return Preface{}, &RefusedError{Status: statusWrongVersion}
	case err != nil:
		return Preface{}, fmt.Errorf("read the reply to the preface: %w", err)
	case !certified(remote.Node):
		return remote, &RefusedError{Status: statusWrongCertificate, byUs: true, Remote: remote}
	case Status(code) != StatusOK:
		return remote, &RefusedError{Status: fromWire(code, remote.want), Remote: remote}
	}
	st := checkNames(self, remote)
	if self.want != "" && remote.Node != self.want {
		st = StatusWrongNode
	}
	if st == StatusOK {
		remote.Kind = self.Kind
		st = admit(remote)
	}
	if st != StatusOK {
		return remote, &RefusedError{Status: st, byUs: true, Remote: remote}
	}
	return remote, nil
}

// replyPreface answers a peer's preface with status st and this node's own preface.
func replyPreface(w io.Writer, st Status, self Preface) error {
	st, self.want = st.toWire()
	b, err := appendPreface(nil, uint8(st), self)
	if err != nil {
		return err
	}
	_, err = w.Write(b)
	return err
}
