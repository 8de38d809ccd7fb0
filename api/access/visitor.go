package access

import (
	"net/netip"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// ipv6Network is the length of the IPv6 prefix that counts as one address, because a single subscriber gets all of it.
const ipv6Network = 64

// allVisitors is the account that all visitors have in common. It is shorter than the ids of tokens, which are hashes.
const allVisitors accountID = "visitors"

// Visitors makes the tokens of requests without a credential. Such a token can call the queries of one set, and nothing
// else. It is safe for concurrent use.
type Visitors struct {
	set   *Set
	crowd *Token
}

// NewVisitors returns Visitors who may call the named set. The rate applies to each address, and must have a limit.
func NewVisitors(set string, rate Rate) *Visitors {
	return &Visitors{
		set:   &Set{Name: set, public: true, texts: new(textCache)},
		crowd: &Token{Rate: rate, account: allVisitors},
	}
}

// Token returns the token of the visitor at the given address. It does not expire.
func (v *Visitors) Token(address netip.Addr) *Token {
	if address.Is6() {
		network, _ := address.Prefix(ipv6Network) // Only an invalid length can fail.
		address = network.Addr()
	}
	account := "visitor " + accountID(address.AsSlice())
	return &Token{Rate: v.crowd.Rate, Principal: []byte(account), set: v.set, account: account}
}

// Crowd returns a token that stands for all visitors together. It serves only to identify their common account.
func (v *Visitors) Crowd() *Token { return v.crowd }

// IsVisitor reports whether t stands for a request without a credential.
func (t *Token) IsVisitor() bool { return t != nil && t.set != nil && t.set.public }

// ErrNotPublic refuses a visitor's call. It is the same for all causes, so that it does not reveal which texts exist.
var ErrNotPublic = fault.New(fault.Forbidden, "no public query has this name: check its spelling, and that the set in "+
	"PUBLIC_SQL_SET is deployed; a text that writes, or has a parameter that begins with _, needs a credential")
