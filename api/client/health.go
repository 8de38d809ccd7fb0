package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
)

// Live runs a node's liveness checks and returns the report, one line per check. The
// error lists the checks that failed; such a node needs a restart. Use [Client.At] to
// choose the node. Live does not retry.
func (c *Client) Live(ctx context.Context) (report string, err error) {
	return c.checks(ctx, "/livez")
}

// Ready is like [Client.Live], but checks whether the node is ready to serve requests.
func (c *Client) Ready(ctx context.Context) (report string, err error) {
	return c.checks(ctx, "/readyz")
}

func (c *Client) checks(ctx context.Context, path string) (string, error) {
	e, _ := c.pick(toNear, 0)
	r := &request{method: http.MethodGet, path: path, credential: c.firstCredential()}
	res, err := c.core.exchange(ctx, e, r, nil)
	if err != nil {
		return "", err
	}
	report := string(res.body)
	if res.status == http.StatusOK {
		return report, nil
	}
	var failed []string
	for line := range strings.Lines(report) {
		if check, found := strings.CutPrefix(strings.TrimSpace(line), "[-]"); found {
			failed = append(failed, check)
		}
	}
	if len(failed) == 0 {
		return report, responseError(res)
	}
	return report, errors.New(strings.Join(failed, "; "))
}
