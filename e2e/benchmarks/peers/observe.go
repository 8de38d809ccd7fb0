package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
)

const (
	memoryInterval = 50 * time.Millisecond
	// tickMilliseconds is the unit in which Linux reports processor time.
	tickMilliseconds = 10

	// A cluster is idle if its nodes together use at most idleTicks during idleWindow.
	idleWindow = 300 * time.Millisecond
	idleTicks  = 3
)

// watchMemory samples the resident memory of the nodes until the returned function is called. That function
// returns the highest sample of any node in MiB.
func (c *cluster) watchMemory() func() int {
	stop, result := make(chan struct{}), make(chan int)
	go func() {
		peak := 0
		for tick := time.Tick(memoryInterval); ; {
			for _, n := range c.nodes {
				bytes, _ := n.residentBytes() // A node that was killed has no memory.
				peak = max(peak, bytes)
			}
			select {
			case <-tick:
			case <-stop:
				result <- peak >> 20
				return
			}
		}
	}()
	return func() int {
		close(stop)
		return <-result
	}
}

// awaitIdle waits until the nodes have finished their work in the background.
func (c *cluster) awaitIdle(ctx context.Context) error {
	return retry(ctx, func() error {
		before, err := c.ticks()
		if err != nil {
			return err
		}
		time.Sleep(idleWindow)
		after, err := c.ticks()
		if after-before > idleTicks {
			return errors.New("the nodes are busy without any request")
		}
		return err
	})
}

// ticks returns the processor time that all nodes have used.
func (c *cluster) ticks() (total int, _ error) {
	for _, n := range c.nodes {
		ticks, err := ticksOf(n.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += ticks
	}
	return total, nil
}

// ticksOf returns the processor time that a process has used.
func ticksOf(pid int) (int, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The times are the 12th and the 13th field after the name of the program.
	_, rest, _ := strings.Cut(string(stat), ") ")
	fields := strings.Fields(rest)
	var user, system int
	_, err = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	return user + system, err
}

// busyCores waits until end, and returns how many cores a process has used on average since start.
func busyCores(pid int, start, end time.Time) (float64, error) {
	time.Sleep(time.Until(start))
	before, err := ticksOf(pid)
	if err != nil {
		return 0, err
	}
	time.Sleep(time.Until(end))
	after, err := ticksOf(pid)
	return float64((after-before)*tickMilliseconds) / float64(end.Sub(start).Milliseconds()), err
}

// term returns the highest Raft term of the nodes.
func (c *cluster) term(ctx context.Context) (highest int, _ error) {
	for _, n := range c.nodes {
		if err := retry(ctx, func() error {
			term, err := c.termOf(n)
			highest = max(highest, term)
			return err
		}); err != nil {
			return 0, err
		}
	}
	return highest, nil
}

func (c *cluster) termOf(n *node) (int, error) {
	conn, err := dial(n.address)
	if err != nil {
		return 0, err
	}
	defer conn.close()
	method, path, body := "GET", "/v1/cluster", ""
	if c.name == "etcd" {
		method, path, body = "POST", "/v3/maintenance/status", "{}"
	}
	reply, err := conn.do(method, path, body)
	if err != nil {
		return 0, err
	}
	var status struct {
		Term     int
		EtcdTerm int `json:"raftTerm,string"`
	}
	err = json.Unmarshal(reply, &status)
	return max(status.Term, status.EtcdTerm), err
}
