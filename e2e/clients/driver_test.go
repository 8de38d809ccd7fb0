package clients_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/api/client"
)

// A goDriver executes the calls in cases.json with the Go client.
type goDriver struct {
	ctx    context.Context
	client *client.Client
	// next returns the next value of the open stream or view.
	next  func() (any, error, bool)
	stop  func()
	token atomic.Value

	held    map[string]*client.Lock // the held locks, by name
	waiting chan acquired           // delivers the result of the attempt that a "lock.start" call has begun
	jobs    map[string]*client.Job  // the claimed jobs, by the name of the claim
}

// drive reads calls from in and writes their results to out, until in ends.
func drive(ctx context.Context, in io.Reader, out io.Writer) error {
	c := &goDriver{ctx: ctx, stop: func() {}, held: map[string]*client.Lock{}, jobs: map[string]*client.Job{}}
	defer c.close()
	lines, replies := bufio.NewReader(in), json.NewEncoder(out)
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var call driverCall
		decoder := json.NewDecoder(bytes.NewReader(line))
		decoder.DisallowUnknownFields() // an unknown option is an error
		var reply map[string]any
		if err := decoder.Decode(&call); err != nil {
			reply = failure(err)
		} else {
			reply = c.reply(call)
		}
		if err := replies.Encode(reply); err != nil {
			return err
		}
	}
}

type driverCall struct {
	Call string
	Args args
}

func (c *goDriver) reply(call driverCall) map[string]any {
	call.Args.convert()
	result, err := c.call(call.Call, &call.Args)
	if err != nil {
		return failure(err)
	}
	return map[string]any{"result": result}
}

// together makes calls concurrently, and returns their replies.
func (c *goDriver) together(calls []driverCall) []any {
	replies := make([]any, len(calls))
	var callers sync.WaitGroup
	for i, call := range calls {
		callers.Go(func() { replies[i] = c.reply(call) })
	}
	callers.Wait()
	return replies
}

// sequence makes calls one after the other, and returns their replies.
func (c *goDriver) sequence(calls []driverCall) (replies []any) {
	for _, call := range calls {
		replies = append(replies, c.reply(call))
	}
	return replies
}

// credential returns the current token. It reads the token from tokenFile, if that is set.
func (c *goDriver) credential(tokenFile string) string {
	if tokenFile == "" {
		return c.token.Load().(string)
	}
	// After a read error the token is empty, which a node refuses.
	token, _ := os.ReadFile(tokenFile)
	return string(token)
}

// failure converts err to the JSON reply format that cases.json expects for errors.
func failure(err error) map[string]any {
	reply := map[string]any{"error": "unreachable", "message": err.Error()}
	reply["unknown"] = errors.Is(err, client.ErrUnknownOutcome)
	if refused, ok := errors.AsType[*client.Error](err); ok {
		reply["error"], reply["status"] = refused.Code, refused.Status
		if refused.Operation >= 0 {
			reply["operation"] = refused.Operation
		}
	}
	return reply
}

func (c *goDriver) close() {
	c.stop()
	if c.client != nil {
		c.client.Close()
	}
}

func (c *goDriver) call(name string, a *args) (any, error) {
	for _, family := range []func(string, *args) (any, error){c.keys, c.documents, c.vectors, c.sql, c.files, c.follow, c.locks, c.queues} {
		if result, err := family(name, a); !errors.Is(err, errUnknownCall) {
			return result, err
		}
	}
	return nil, fmt.Errorf("there is no call %s", name)
}

var errUnknownCall = errors.New("it belongs to another family")
