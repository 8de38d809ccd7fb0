package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"

	kissclient "github.com/kissvdb/kissvdb/api/client"
)

// A contender competes for one lock, with a client of its product's Go library.
type contender interface {
	lock(ctx context.Context) (unlock func() error, err error)
	put(key, value string) error
	close()
}

type kissVDBContender struct{ *kissclient.Client }

func newKissVDBContender(address string) (contender, error) {
	c, err := kissclient.Open(kissclient.Config{Endpoints: []string{"http://" + address}})
	return kissVDBContender{c}, err
}

func (c kissVDBContender) lock(ctx context.Context) (func() error, error) {
	l, err := c.Lock(ctx, "peers", time.Minute)
	return func() error { return l.Unlock(ctx) }, err
}

func (c kissVDBContender) put(key, value string) error {
	_, err := c.Put(context.Background(), key, value)
	return err
}

func (c kissVDBContender) close() { c.Close() }

type etcdContender struct {
	client
	session *concurrency.Session
}

func newEtcdContender(address string) (contender, error) {
	c, err := dialEtcdGRPC(address)
	if err != nil {
		return nil, err
	}
	session, err := concurrency.NewSession(c.(etcdGRPC).Client)
	if err != nil {
		c.close()
		return nil, err
	}
	return etcdContender{c, session}, nil
}

func (c etcdContender) lock(ctx context.Context) (func() error, error) {
	m := concurrency.NewMutex(c.session, "peers")
	return func() error { return m.Unlock(ctx) }, m.Lock(ctx)
}

func (c etcdContender) close() {
	// If closing fails, the session's lease expires by itself.
	_ = c.session.Close()
	c.client.close()
}

// contention measures contenders that repeatedly take one lock, write, and release the lock.
type contention struct {
	contenders int
	puts       int // the number of puts while the lock is held

	// mu guards the fields below. It is held by the contender that holds the distributed lock.
	mu        sync.Mutex
	released  time.Time // when the last holder began to unlock
	handOvers []time.Duration
	putTimes  []time.Duration
}

// measureLocks measures how long it takes to hand a lock over to a waiting contender, and the rate of
// hand-overs among eight contenders.
func measureLocks(ctx context.Context, kissvdb, etcd *cluster) error {
	for range *count {
		for _, c := range []struct{ contenders, puts int }{{2, 5}, {8, 0}} {
			onKissVDB := &contention{contenders: c.contenders, puts: c.puts}
			if err := onKissVDB.measure(ctx, kissvdb, newKissVDBContender); err != nil {
				return fmt.Errorf("kissvdb: %w", err)
			}
			onEtcd := &contention{contenders: c.contenders, puts: c.puts}
			if err := onEtcd.measure(ctx, etcd, newEtcdContender); err != nil {
				return fmt.Errorf("etcd: %w", err)
			}
		}
	}
	return nil
}

// measure runs the contenders against the leader and prints the result.
func (c *contention) measure(ctx context.Context, to *cluster, open func(address string) (contender, error)) error {
	leader, err := to.leader(ctx, to.nodes)
	if err != nil {
		return err
	}
	all := make([]contender, c.contenders)
	for i := range all {
		if all[i], err = open(leader.address); err != nil {
			return err
		}
		defer all[i].close()
	}
	start := time.Now().Add(warmUp)
	end := start.Add(*duration)
	ctx, cancel := context.WithDeadline(ctx, end.Add(timeout))
	defer cancel()
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, one := range all {
		running.Go(func() {
			for errs[i] == nil && time.Now().Before(end) {
				errs[i] = c.turn(ctx, one, start, end)
			}
		})
	}
	running.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	_, err = fmt.Printf("BenchmarkLock/%d/%s 1 %.0f hand-overs/s %.3f p50-ms %.3f put-ms\n",
		c.contenders, to.name, float64(len(c.handOvers))/duration.Seconds(),
		medianMillis(c.handOvers), medianMillis(c.putTimes))
	return err
}

// turn takes and releases the lock once. It records the timings if the lock was acquired between start and
// end.
func (c *contention) turn(ctx context.Context, one contender, start, end time.Time) error {
	unlock, err := one.lock(ctx)
	if err != nil {
		return err
	}
	acquired := time.Now()
	if !c.mu.TryLock() {
		return errors.Join(errors.New("the lock has two holders"), unlock())
	}
	counts := acquired.After(start) && acquired.Before(end)
	if counts {
		c.handOvers = append(c.handOvers, acquired.Sub(c.released))
	}
	for i := 0; i < c.puts && err == nil; i++ {
		sent := time.Now()
		err = one.put(key(i), value())
		if counts {
			c.putTimes = append(c.putTimes, time.Since(sent))
		}
	}
	c.released = time.Now()
	c.mu.Unlock()
	return errors.Join(err, unlock())
}

// medianMillis returns the median in milliseconds, or 0 if there are no times.
func medianMillis(times []time.Duration) float64 {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)/2].Seconds() * 1000
}
