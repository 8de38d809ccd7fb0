package api

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// userQuestionBurst is how many questions in a row are embedded for a user of the OpenID provider.
	userQuestionBurst = 5
	// noOperation takes the place of an index in a request that is not a batch.
	noOperation = -1
)

// gates holds the settings of gated collections. A set's query may_read decides which documents the set's bearers may
// read in these collections. See docs/decisions/0076-gates.md.
type gates struct {
	collections []string
	questions   float64 // the value of Config.PublicQuestions
	limiter     *access.Limiter
	visitors    *visitors // nil unless there is a public set
}

func newGates(cfg *Config, limiter *access.Limiter, v *visitors) *gates {
	return &gates{collections: cfg.GatedCollections, questions: cfg.PublicQuestions, limiter: limiter, visitors: v}
}

// mayOpen reports whether a gate may authorize r, which is a request to a route that declares orGate.
func (g *gates) mayOpen(r *http.Request, rt *route) bool {
	if rt.grant.perItem {
		return len(g.collections) > 0
	}
	collection, err := pathParam(r, rt.grant.param)
	return err == nil && slices.Contains(g.collections, collection)
}

// questionLimit returns the embedding.Question.MayEmbed for the bearer of token.
func (g *gates) questionLimit(token *access.Token) func() bool {
	switch {
	case token.IsVisitor():
		return func() bool { return g.limiter.AdmitQuestion(g.visitors.tokens.Crowd(), g.questions, 1) }
	case token.FromProvider():
		return func() bool { return g.limiter.AdmitQuestion(token, g.questions, userQuestionBurst) }
	}
	return nil
}

// checkReadOrGate authorizes a read of a collection's documents, or leaves that to the collection's gate, which runs within
// the read. operation is the index that a refusal of the gate names, or noOperation.
func (r *request) checkReadOrGate(collection string, operation int) error {
	token := r.bearer.token
	err := r.bearer.checkRead(access.Documents(collection))
	if err == nil || token.Set() == nil || !slices.Contains(r.gates.collections, collection) {
		return err
	}
	if r.gate == nil {
		r.gate = &gateRun{token: token, operations: map[string]int{}}
	}
	r.gate.operations[collection] = operation
	return nil
}

// passGate makes the read of r run its gate, if it has any. The sender's rate pays for that.
func (r *request) passGate() {
	if r.gate != nil {
		r.level.Gate, r.level.Meter = r.gate, r.write.Meter
	}
}

// explainClosedGate returns the error that a visitor gets in place of f, which refuses a read on a route that declares
// orGate. The message is the same for all causes, so that it does not reveal which texts exist.
func (r *request) explainClosedGate(f fault.Error) fault.Error {
	f.Message = errNoCredential.Message + ": without a credential, only the documents of GATED_COLLECTIONS can be read, " +
		"as far as the query " + access.GateName + " of the set in PUBLIC_SQL_SET allows"
	// The clients combine reads in a batch. After 403 they repeat each read alone, whereas 401 fails all of them.
	if !r.route.grant.perItem || r.gate == nil {
		f.Code = fault.Unauthorized
	}
	return f
}

// gateRun is the node.Gate of one request.
type gateRun struct {
	token *access.Token
	// operations has an entry for each collection whose gate must run. See request.checkReadOrGate for the values.
	operations map[string]int
}

// Name implements node.Gate.
func (g *gateRun) Name() string { return g.token.Set().Name }

// Scope implements node.Gate.
func (g *gateRun) Scope(query func(*node.SQLCall) (record.SQLResult, error)) (*filter.Scope, error) {
	var (
		id    []byte
		rules = map[string]*filter.Filter{}
	)
	byOperation := func(a, b string) int { return g.operations[a] - g.operations[b] }
	for _, collection := range slices.SortedFunc(maps.Keys(g.operations), byOperation) {
		rule, text, err := g.rule(query, access.Documents(collection))
		if operation := g.operations[collection]; err != nil && operation != noOperation {
			err = fault.InOperation(err, operation)
		}
		if err != nil {
			return nil, err
		}
		rules[collection] = rule
		id = fmt.Appendf(id, "%s %s\n", collection, text)
	}
	return &filter.Scope{ID: string(g.token.Principal) + string(id), Filter: func(model record.Model, name string) *filter.Filter {
		if rule, ok := rules[name]; ok && model == record.Documents {
			return rule
		}
		return g.token.Scope().Of(model, name)
	}}, nil
}

// rule runs the gate of one collection, and returns the results of access.GateRule.
func (g *gateRun) rule(
	query func(*node.SQLCall) (record.SQLResult, error), collection access.Resource,
) (rule *filter.Filter, text []byte, err error) {
	set := g.token.Set()
	call, err := callSet(set, access.GateName, wire.Append(nil, map[string]string{access.GateParam: collection.String()}))
	if err != nil {
		return nil, nil, err
	}
	gate := func() string { return fmt.Sprintf("the gate %s of the set %q", access.GateName, set.Name) }
	res, err := query(call)
	if failed, ok := errors.AsType[*fault.Error](err); ok {
		explained := *failed
		explained.Message = fmt.Sprintf("%s cannot open %s: %s", gate(), collection, failed.Message)
		return nil, nil, &explained
	}
	if err != nil {
		return nil, nil, err
	}
	rule, text, err = access.GateRule(&res)
	if errors.Is(err, access.ErrGateClosed) {
		return nil, nil, fault.New(fault.Forbidden, "%s does not allow you to read %s", gate(), collection)
	}
	if err != nil {
		return nil, nil, fault.New(fault.InvalidArgument, "%s has a mistake, and stays closed: %v", gate(), err)
	}
	return rule, text, nil
}
