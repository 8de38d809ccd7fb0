package speed

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
)

// fileServerVariable makes BenchmarkFiles serve the named folder on descriptor 3, so that the peer has a process of its own.
const fileServerVariable = "KISSVDB_BENCHMARK_FILE_SERVER"

// fileCluster is a cluster whose set "app" stores files.
type fileCluster struct {
	*harness.Processes
	token string
}

// BenchmarkFiles measures the cost of downloads, and what transfers of large files cost other requests and the nodes' memory.
func BenchmarkFiles(b *testing.B) {
	if dir := os.Getenv(fileServerVariable); dir != "" {
		listener, err := net.FileListener(os.NewFile(3, "listener"))
		if err != nil {
			b.Fatal(err)
		}
		b.Fatal(http.Serve(listener, http.FileServer(http.Dir(dir))))
	}
	b.Run("download", func(b *testing.B) { startFileCluster(b).compareDownloads(b) })
	b.Run("uploader", func(b *testing.B) { startFileCluster(b).measureBystander(b) })
	b.Run("uploads", func(b *testing.B) {
		c, file := startFileCluster(b), randomFile(8e6)
		repeatInParallel(8, 5**duration, func(i int) { c.upload(b, i, file) })
		b.ReportMetric(peakMebibytes(c.Processes), "peak-MiB")
	})
	b.Run("slow-downloads", func(b *testing.B) {
		c := startFileCluster(b)
		c.upload(b, 0, randomFile(8e6))
		const bytesPerSecond = 4e6
		repeatInParallel(50, 0, func(int) { c.transfer(b, "GET", c.Leader().URL+"/v1/file/get?id=0", nil, pacedSink(bytesPerSecond)) })
		b.ReportMetric(peakMebibytes(c.Processes), "peak-MiB")
	})
}

func startFileCluster(b *testing.B) *fileCluster {
	c := &fileCluster{harness.NewProcesses(b, 3, "--sqlite-enabled", "--api-key", harness.APIKey), sets.Token(b, access.SQLClaim{Set: "app"})}
	for _, p := range c.Nodes() {
		p.Key = harness.APIKey
		p.SetEnv("GOMEMLIMIT=460MiB")
	}
	c.Start()
	b.Cleanup(c.KillAll)
	script := sets.CreateTable + `CREATE TABLE files (id INTEGER PRIMARY KEY, body BLOB); CREATE TABLE notes (n);
		INSERT INTO kissvdb_statements VALUES
			('app', 'put', 'REPLACE INTO files VALUES (:id, :body)'), ('app', 'get', 'SELECT body FROM files WHERE id = :id')`
	if _, err := c.Leader().Do(b.Context(), http.MethodPost, "/v1/sql/exec", map[string]any{"sql": script, "script": true}, nil); err != nil {
		b.Fatal(err)
	}
	return c
}

func randomFile(size int) []byte {
	file := make([]byte, size)
	rand.Read(file)
	return file
}

// repeatInParallel lets each of n callers call f once, and again until d has passed.
func repeatInParallel(n int, d time.Duration, f func(caller int)) {
	end := time.Now().Add(d)
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() {
			for f(i); time.Now().Before(end); {
				f(i)
			}
		})
	}
	callers.Wait()
}

// pacedSink discards the given number of bytes per second.
type pacedSink float64

func (s pacedSink) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(float64(len(p)) / float64(s) * float64(time.Second)))
	return len(p), nil
}

func (c *fileCluster) upload(b *testing.B, id int, file []byte) {
	c.transfer(b, "POST", fmt.Sprintf("%s/v1/file/put?id=%d", c.Leader().URL, id), file, io.Discard)
}

// transfer sends a request, which must succeed, and copies the response to out.
func (c *fileCluster) transfer(b *testing.B, method, url string, body []byte, out io.Writer) {
	req, err := http.NewRequestWithContext(b.Context(), method, url, bytes.NewReader(body))
	if err != nil {
		b.Error(err)
		return
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	res, err := c.Nodes()[0].HTTP.Do(req)
	if err != nil {
		b.Error(err)
		return
	}
	defer res.Body.Close()
	if _, err := io.Copy(out, res.Body); err != nil || res.StatusCode != http.StatusOK {
		b.Errorf("%s %s: status %d, %v", method, url, res.StatusCode, err)
	}
}

// compareDownloads reports the processor time of the leader and of http.FileServer for a download of 200 KB.
func (c *fileCluster) compareDownloads(b *testing.B) {
	file, leader := randomFile(200_000), c.Leader()
	c.upload(b, 0, file)
	peerURL, peerPID := startFileServer(b, file)
	servers := []struct {
		unit, url string
		pid       int
		downloads atomic.Int64
		cpu       time.Duration
	}{{unit: "kissvdb-us", url: leader.URL + "/v1/file/get?id=0", pid: leader.PID()}, {unit: "fileserver-us", url: peerURL, pid: peerPID}}
	const turns = 5
	for turn := range turns * len(servers) {
		s := &servers[turn%len(servers)]
		before := cpuTimeOf(s.pid)
		repeatInParallel(8, *duration/turns, func(int) {
			c.transfer(b, "GET", s.url, nil, io.Discard)
			s.downloads.Add(1)
		})
		s.cpu += cpuTimeOf(s.pid) - before
	}
	for i := range servers {
		b.ReportMetric(float64(servers[i].cpu.Microseconds())/float64(servers[i].downloads.Load()), servers[i].unit)
	}
}

// startFileServer returns the URL at which another process serves the file, and the id of that process.
func startFileServer(b *testing.B, file []byte) (url string, pid int) {
	dir := b.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "photo.jpg"), file, 0o600); err != nil {
		b.Fatal(err)
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		b.Fatal(err)
	}
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		b.Fatal(err)
	}
	defer socket.Close()
	server := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^$", "-test.bench=^BenchmarkFiles$")
	server.Env, server.ExtraFiles = append(os.Environ(), fileServerVariable+"="+dir), []*os.File{socket}
	if err := server.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { server.Wait() })
	return "http://" + listener.Addr().String() + "/photo.jpg", server.Process.Pid
}

// measureBystander reports the latency of small writes to the leader, alone and beside one client that uploads files of 5 MB
// without a pause.
func (c *fileCluster) measureBystander(b *testing.B) {
	leader := c.Leader()
	measure := func(prefix string) {
		for _, write := range []struct {
			name, method, path string
			body               any
		}{
			{"put", http.MethodPut, "/v1/state/k", map[string]any{"value": 1}},
			{"insert", http.MethodPost, "/v1/sql/exec", map[string]any{"sql": "INSERT INTO notes VALUES (1)"}},
		} {
			var times []time.Duration
			pace := time.Tick(10 * time.Millisecond)
			repeatInParallel(1, 2**duration, func(int) {
				<-pace
				start := time.Now()
				if _, err := leader.Do(b.Context(), write.method, write.path, write.body, nil); err != nil {
					b.Error(err)
				}
				times = append(times, time.Since(start))
			})
			slices.Sort(times)
			b.ReportMetric(times[len(times)/2].Seconds()*1000, prefix+write.name+"-p50-ms")
			b.ReportMetric(times[len(times)-1].Seconds()*1000, prefix+write.name+"-max-ms")
		}
	}
	measure("idle-")
	ctx, stop := context.WithCancel(b.Context())
	var uploader sync.WaitGroup
	uploader.Go(func() {
		file, start, uploads := randomFile(5e6), time.Now(), 0
		for ; ctx.Err() == nil; uploads++ {
			c.upload(b, uploads%20, file)
		}
		b.ReportMetric(float64(uploads)/time.Since(start).Seconds(), "uploads/s")
	})
	measure("")
	stop()
	uploader.Wait()
}

// peakMebibytes returns the highest resident memory of any node.
func peakMebibytes(c *harness.Processes) float64 {
	var peak int64
	for _, p := range c.Nodes() {
		peak = max(peak, harness.ProcCounter(p.PID(), "status", "VmHWM"))
	}
	return float64(peak) / 1024
}
