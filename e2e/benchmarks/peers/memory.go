package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

const (
	smallValueBytes = 100
	// restTime is the longest time that an idle node takes to return freed memory to the operating system.
	restTime = 40 * time.Second
)

// measureMemory writes all keys, and prints a follower's resident memory per key, both immediately and
// after restTime.
func measureMemory(ctx context.Context, c *cluster) error {
	if err := fill(ctx, c, smallValueBytes); err != nil {
		return err
	}
	leader, err := c.leader(ctx, c.nodes)
	if err != nil {
		return err
	}
	follower := c.nodes[0]
	if follower == leader {
		follower = c.nodes[1]
	}
	loaded, err := follower.residentBytes()
	if err != nil {
		return err
	}
	select {
	case <-time.After(restTime):
	case <-ctx.Done():
		return ctx.Err()
	}
	rested, err := follower.residentBytes()
	if err != nil {
		return err
	}
	_, err = fmt.Printf("BenchmarkResident/%s 1 %d loaded-B/key %d B/key\n", c.name, loaded / *keys, rested / *keys)
	return err
}

// residentBytes returns the memory of the process, without mapped files.
func (n *node) residentBytes() (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(status), "RssAnon:")
	var kiB int
	_, err = fmt.Sscan(line, &kiB)
	return kiB << 10, err
}
