package engine

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/bits"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"
	"github.com/ncruces/go-sqlite3/ext/rtree"
)

// probe tests one constant of layout.go against the behavior of the engine.
type probe struct {
	name  string
	value uint64
	// nearby returns the value that lies the given number of steps above or below another value.
	nearby func(value uint64, steps int) uint64
	// needs names the constants that run relies on. Their probes must come earlier.
	needs string
	// run states what must be true if the constant has the value x.value.
	run func(x *experiment)
}

func offset(value uint64, steps int) uint64 { return value + uint64(4*steps) }
func number(value uint64, steps int) uint64 { return value + uint64(steps) }
func bit(value uint64, steps int) uint64    { return bits.RotateLeft64(value, steps) }

func allProbes() []probe {
	return slices.Concat(globalProbes(), connectionProbes(), pageProbes(), schemaProbes(), valueProbes(),
		programProbes(), seekProbes(), fullTextProbes(), rtreeProbes(), viewProbes())
}

// TestLayout probes each constant of layout.go in a subtest of the same name. If a constant is wrong, the subtest
// reports the nearest value that fits. Each probe must also reject the two neighbors of the correct value.
func TestLayout(t *testing.T) {
	t.Parallel()
	doubtful := map[string]bool{}
	for _, p := range allProbes() {
		t.Run(p.name, func(t *testing.T) {
			doubtful[p.name] = true
			for name := range strings.FieldsSeq(p.needs) {
				if doubtful[name] {
					t.Skipf("%s must be corrected first", name)
				}
			}
			if err := p.try(p.value); err != nil {
				t.Fatalf("layout.go: %s is not %d in this build of SQLite (%v); %s", p.name, p.value, err, p.suggest())
			}
			doubtful[p.name] = false
			for _, wrong := range []uint64{p.nearby(p.value, -1), p.nearby(p.value, 1)} {
				if p.try(wrong) == nil {
					t.Errorf("the probe of %s accepts %d as well as %d", p.name, wrong, p.value)
				}
			}
		})
	}
}

// TestEveryConstantHasAProbe checks that TestLayout covers all of layout.go.
func TestEveryConstantHasAProbe(t *testing.T) {
	t.Parallel()
	source, err := parser.ParseFile(token.NewFileSet(), "layout.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	probed := map[string]bool{}
	for _, p := range allProbes() {
		for name := range strings.FieldsSeq(p.needs) {
			if !probed[name] {
				t.Errorf("the probe of %s needs %s, which has no earlier probe", p.name, name)
			}
		}
		probed[p.name] = true
	}
	for node := range ast.Preorder(source) {
		if name, ok := node.(*ast.Ident); ok && name != source.Name && !probed[name.Name] {
			t.Errorf("layout.go: %s has no probe", name)
		}
	}
}

// suggest searches for the nearest value that passes the probe, and describes the outcome.
func (p probe) suggest() string {
	const reach = 64
	for steps := 1; steps <= reach; steps++ {
		for _, value := range []uint64{p.nearby(p.value, steps), p.nearby(p.value, -steps)} {
			if p.try(value) == nil {
				return fmt.Sprintf("the nearest value that fits is %d", value)
			}
		}
	}
	return "no nearby value fits, so look it up in the source of go-sqlite3-wasm"
}

// try runs the probe on a new connection, and returns nil if the given value fits.
func (p probe) try(value uint64) (err error) {
	x := &experiment{value: value, at: uint32(value)}
	if x.conn, err = sqlite3.Open(":memory:"); err != nil {
		return err
	}
	if err := x.attach(x.conn); err != nil {
		return errors.Join(err, x.conn.Close())
	}
	defer x.Free()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%v", reason)
		}
	}()
	if p.run(x); x.met == 0 {
		return errors.New("the probe has observed nothing")
	}
	return nil
}

// experiment is one run of a probe. Its connection has none of the hooks of Install, so a wrong constant affects only
// the probes that use it. Its methods panic on failure, as does an access to an invalid address.
type experiment struct {
	Host
	conn  *sqlite3.Conn
	value uint64 // the value that is being tried
	at    uint32 // the same value as an offset or address
	met   int    // the number of expectations that were met
}

func (x *experiment) expect(ok bool) {
	if !ok {
		_, file, line, _ := runtime.Caller(1)
		panic(fmt.Sprintf("see %s:%d", filepath.Base(file), line))
	}
	x.met++
}

func (x *experiment) must(err error) {
	if err != nil {
		panic(err)
	}
}

func (x *experiment) exec(sql string) { x.must(x.conn.Exec(sql)) }

func (x *experiment) prepare(sql string) *sqlite3.Stmt {
	s, _, err := x.conn.Prepare(sql)
	x.must(err)
	return s
}

func (x *experiment) loadModules() {
	x.must(errors.Join(fts5.Register(x.conn), rtree.Register(x.conn)))
}

// field returns the word at the offset x.at of the struct at the given address.
func (x *experiment) field(base uint32) uint32 { return x.get32(base + x.at) }

// hasText reports whether the memory at the given address begins with text.
func (x *experiment) hasText(at uint32, text string) bool {
	return bytes.HasPrefix(x.env.Buf[at:], []byte(text))
}

// intercept runs sql while the named function of the engine is replaced by the result of wrapper.
func intercept[F any](x *experiment, name, sql string, wrapper func(F) F) {
	table := x.env.X__indirect_function_table()
	i := slices.IndexFunc(*table, func(entry any) bool { return functionName(entry) == name })
	if i < 0 {
		panic("the engine has no function " + name)
	}
	call := (*table)[i].(F)
	(*table)[i] = wrapper(call)
	x.exec(sql)
	(*table)[i] = call
}

// These are the types of the engine's functions. The digit is the number of parameters.
type (
	sqlFunction = func(ctx, n, args int32)
	method3     = func(_, _, _ int32) int32
	method4     = func(_, _, _, _ int32) int32
	method5     = func(_, _, _, _, _ int32) int32
)

// afterCall runs sql, and calls fn after each call of the named implementation of an SQL function.
func (x *experiment) afterCall(name, sql string, fn func(ctx, args uint32)) {
	intercept(x, name, sql, func(call sqlFunction) sqlFunction {
		return func(ctx, n, args int32) {
			call(ctx, n, args)
			fn(uint32(ctx), uint32(args))
		}
	})
}
