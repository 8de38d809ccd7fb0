package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const timeout = 15 * time.Second

// client sends requests to one node.
type client interface {
	put(key, value string) error
	get(key string, linearizable bool) error
	// leads reports whether the node is the leader. It returns an error if the node knows no leader.
	leads() (bool, error)
	close()
}

// connection is an HTTP connection to one node. It is cheaper than an http.Client, which
// matters because the clients share the processors with the servers.
type connection struct {
	net.Conn
	in *bufio.Reader
}

func dial(address string) (*connection, error) {
	c, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return nil, err
	}
	return &connection{c, bufio.NewReader(c)}, nil
}

func (c *connection) close() { c.Close() }

func (c *connection) do(method, path, body string) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if _, err := fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		method, path, c.RemoteAddr(), len(body), body); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, err
	}
	reply, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, reply)
	}
	return reply, err
}

// kissVDB is a client of KissVDB.
type kissVDB struct{ *connection }

func dialKissVDB(address string) (client, error) {
	c, err := dial(address)
	return kissVDB{c}, err
}

func (c kissVDB) put(key, value string) error {
	_, err := c.do("PUT", "/v1/state/"+key, `{"value":"`+value+`"}`)
	return err
}

func (c kissVDB) get(key string, linearizable bool) error {
	path := "/v1/state/" + key
	if linearizable {
		path += "?consistency=linearizable"
	}
	_, err := c.do("GET", path, "")
	return err
}

func (c kissVDB) leads() (bool, error) {
	reply, err := c.do("GET", "/v1/cluster", "")
	if err != nil {
		return false, err
	}
	var view struct {
		Leader  string
		Members []struct{ ID, URL string }
	}
	if err := json.Unmarshal(reply, &view); err != nil {
		return false, err
	}
	for _, m := range view.Members {
		if m.ID == view.Leader {
			return m.URL == "http://"+c.RemoteAddr().String(), nil
		}
	}
	return false, errors.New("no leader is known")
}

// etcdHTTP is a client of etcd's JSON gateway.
type etcdHTTP struct{ *connection }

func dialEtcdHTTP(address string) (client, error) {
	c, err := dial(address)
	return etcdHTTP{c}, err
}

func (c etcdHTTP) put(key, value string) error {
	_, err := c.do("POST", "/v3/kv/put", fmt.Sprintf(`{"key":"%s","value":"%s"}`, encoded(key), encoded(value)))
	return err
}

func (c etcdHTTP) get(key string, linearizable bool) error {
	_, err := c.do("POST", "/v3/kv/range", fmt.Sprintf(`{"key":"%s","serializable":%t}`, encoded(key), !linearizable))
	return err
}

func (c etcdHTTP) leads() (bool, error) {
	reply, err := c.do("POST", "/v3/maintenance/status", "{}")
	if err != nil {
		return false, err
	}
	var status struct {
		Header struct {
			ID string `json:"member_id"`
		}
		Leader string
	}
	if err := json.Unmarshal(reply, &status); err != nil {
		return false, err
	}
	if status.Leader == "" {
		return false, errors.New("no leader is known")
	}
	return status.Leader == status.Header.ID, nil
}

func encoded(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// etcdGRPC is etcd's own client. It finds the leader over HTTP.
type etcdGRPC struct {
	etcdHTTP
	*clientv3.Client
}

func dialEtcdGRPC(address string) (client, error) {
	c, err := dial(address)
	if err != nil {
		return nil, err
	}
	grpc, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: timeout, Logger: zap.NewNop()})
	if err != nil {
		c.close()
		return nil, err
	}
	return etcdGRPC{etcdHTTP{c}, grpc}, nil
}

func (c etcdGRPC) put(key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := c.Client.Put(ctx, key, value)
	return err
}

func (c etcdGRPC) get(key string, linearizable bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var options []clientv3.OpOption
	if !linearizable {
		options = append(options, clientv3.WithSerializable())
	}
	response, err := c.Client.Get(ctx, key, options...)
	if err == nil && len(response.Kvs) == 0 {
		return fmt.Errorf("there is no key %s", key)
	}
	return err
}

func (c etcdGRPC) close() {
	c.etcdHTTP.close()
	c.Client.Close()
}
