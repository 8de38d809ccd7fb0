package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/fsm/vector/kernel"
	"github.com/kissvdb/kissvdb/internal/task"
)

// set generates vectors that resemble text embeddings: they cluster around topics, and vary in only a few
// directions. It also tracks the true nearest neighbors of each query.
type set struct {
	dim, k              int
	random              *rand.Rand
	centers, directions [][]float32
	queries             [][]float32
	nearest             [][]neighbor // the nearest neighbors of each query, best first
	drawn               int
}

type neighbor struct {
	row   int
	score float32
}

func newSet(dim, queries, k int) *set {
	s := &set{dim: dim, k: k, random: rand.New(rand.NewPCG(2, 2))}
	for range 200 {
		s.centers = append(s.centers, s.noise(2))
		s.directions = append(s.directions, s.noise(2))
	}
	for range queries {
		s.queries = append(s.queries, s.draw())
	}
	s.nearest = make([][]neighbor, queries)
	return s
}

// noise returns a vector of random values between -width/2 and width/2.
func (s *set) noise(width float32) []float32 {
	v := make([]float32, s.dim)
	for i := range v {
		v[i] = width * (s.random.Float32() - 0.5)
	}
	return v
}

// draw returns a random unit vector near one of the topics.
func (s *set) draw() []float32 {
	v := s.noise(1)
	topic := s.random.IntN(len(s.centers))
	for i, x := range s.centers[topic] {
		v[i] += x
	}
	for k := range 20 {
		factor := float32(s.random.NormFloat64()) / 3
		for i, x := range s.directions[(topic+7*k)%len(s.directions)] {
			v[i] += factor * x
		}
	}
	var square float64
	for _, x := range v {
		square += float64(x) * float64(x)
	}
	for i := range v {
		v[i] /= float32(math.Sqrt(square))
	}
	return v
}

// batch generates the next count points, and updates the nearest neighbors of the queries.
func (s *set) batch(count int) []client.Point {
	points := make([]client.Point, count)
	stride := (s.dim + kernel.FloatLane - 1) / kernel.FloatLane * kernel.FloatLane
	padded := make([]float32, (count+1)*stride)
	for i := range points {
		points[i] = client.Point{ID: fmt.Sprint(s.drawn + i), Vector: s.draw()}
		copy(padded[i*stride:], points[i].Vector)
	}
	scores := make([]float32, count)
	query := padded[count*stride:]
	for q := range s.queries {
		copy(query, s.queries[q])
		kernel.DotFloatRows(query, padded[:count*stride], scores)
		best := s.nearest[q]
		for i, score := range scores {
			if len(best) < s.k || score > best[len(best)-1].score {
				at, _ := slices.BinarySearchFunc(best, score, func(f neighbor, score float32) int {
					return cmp.Compare(score, f.score)
				})
				best = slices.Insert(best, at, neighbor{s.drawn + i, score})
				best = best[:min(len(best), s.k)]
			}
		}
		s.nearest[q] = best
	}
	s.drawn += count
	return points
}

const batchRows = 128

// load writes vectors from s until s has generated the given number of rows.
func (p *plan) load(ctx context.Context, to client.Vectors, s *set, rows int) (string, error) {
	loaders, ctx := errgroup.WithContext(ctx)
	loaders.SetLimit(p.loaders)
	var refusals atomic.Int64
	for s.drawn < rows && ctx.Err() == nil {
		points := s.batch(min(batchRows, rows-s.drawn))
		loaders.Go(func() error {
			for began := time.Now(); ; time.Sleep(time.Second) {
				refused, err := to.UpsertBatch(ctx, points)
				var full *client.Error
				if !errors.As(err, &full) || full.Status != http.StatusInsufficientStorage ||
					time.Since(began) > 20*time.Minute {
					return cmp.Or(err, errors.Join(refused...))
				}
				refusals.Add(1)
			}
		})
	}
	err := loaders.Wait()
	return fmt.Sprintf("refused for lack of memory for %d s", refusals.Load()/int64(p.loaders)), err
}

// waitIndexed waits until the index has nearly all vectors.
func waitIndexed(ctx context.Context, of client.Vectors) (string, error) {
	for {
		info, err := of.Describe(ctx)
		if err != nil {
			return "", err
		}
		if info.Unindexed < 64 {
			return fmt.Sprintf("the collection counts %d MiB", info.Memory>>20), nil
		}
		if !task.Sleep(ctx, 200*time.Millisecond) {
			return "", ctx.Err()
		}
	}
}

// search measures the recall, and then the speed.
func (p *plan) search(ctx context.Context, n *node, in client.Vectors, s *set, duration time.Duration) (string, error) {
	right := 0
	for q, query := range s.queries {
		hits, err := in.Search(ctx, client.Search{Vector: query, K: p.k})
		if err != nil {
			return "", err
		}
		for _, f := range s.nearest[q] {
			if slices.ContainsFunc(hits, func(h client.Hit) bool { return h.ID == fmt.Sprint(f.row) }) {
				right++
			}
		}
	}
	recall := float64(right) / float64(p.k*len(s.queries))
	ctx, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	used, read, start := n.cpuTime(), n.bytesRead(), time.Now()
	var count atomic.Int64
	var failed atomic.Pointer[error]
	var clients sync.WaitGroup
	for number := range p.clients {
		random := rand.New(rand.NewPCG(uint64(number), uint64(s.drawn)))
		own := &set{dim: s.dim, random: random, centers: s.centers, directions: s.directions}
		// Use new queries, because the vectors that the recall queries have visited are now cached.
		var queries [][]float32
		for range 500 {
			queries = append(queries, own.draw())
		}
		clients.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if _, err := in.Search(ctx, client.Search{Vector: queries[i%len(queries)], K: p.k}); err != nil {
					if ctx.Err() == nil {
						failed.Store(&err)
					}
					return
				}
				count.Add(1)
			}
		})
	}
	clients.Wait()
	if err := failed.Load(); err != nil {
		return "", *err
	}
	searches, elapsed := count.Load(), time.Since(start)
	return fmt.Sprintf("recall %.3f, %.0f searches/s, %.2f ms of processor time and %d KiB from disk each", recall,
		float64(searches)/elapsed.Seconds(),
		float64((n.cpuTime()-used).Microseconds())/1000/float64(max(searches, 1)),
		(n.bytesRead()-read)>>10/max(searches, 1)), nil
}
