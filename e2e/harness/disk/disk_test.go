//go:build linux

package disk

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

// open opens a disk that is closed when the test ends.
func open(t *testing.T) *Disk {
	t.Helper()
	if err := Available(); err != nil {
		testenv.CannotMount(t, err)
	}
	d, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// write writes text to the file at path, and optionally syncs it.
func write(t *testing.T, path, text string, sync bool) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	must(t, err)
	_, err = f.WriteString(text)
	must(t, err)
	if sync {
		must(t, f.Sync())
	}
	must(t, f.Close())
}

func syncDir(t *testing.T, path string) {
	t.Helper()
	f, err := os.Open(path)
	must(t, err)
	must(t, f.Sync(), f.Close())
}

// read returns the content of the file at path, or "-" if it does not exist.
func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return "-"
	}
	must(t, err)
	return string(b)
}

// outcomes repeatedly runs the callback do and then cuts the power. It returns how often the callback
// inspect reported each state afterwards.
func outcomes(t *testing.T, do func(dir string), inspect func(dir string) string) map[string]int {
	t.Helper()
	d := open(t)
	seen := map[string]int{}
	for seed := range uint64(40) {
		dir := filepath.Join(d.Path(), fmt.Sprint(seed))
		must(t, os.Mkdir(dir, 0o700))
		must(t, d.Sync())
		do(dir)
		must(t, d.Cut(rand.New(rand.NewPCG(seed, 0))))
		seen[inspect(dir)]++
	}
	return seen
}

// TestCut lists the states that a power cut can leave, and checks that exactly those occur.
func TestCut(t *testing.T) {
	for _, c := range []struct {
		name  string
		do    func(t *testing.T, dir string)
		files []string
		want  []string
	}{
		{"a synced file", func(t *testing.T, dir string) {
			write(t, dir+"/a", "new", true)
		}, []string{"a"}, []string{"new"}},
		{"a file that was not synced", func(t *testing.T, dir string) {
			write(t, dir+"/a", "new", false)
		}, []string{"a"}, []string{"-", "", "new", "\x00\x00\x00"}},
		{"its name was synced", func(t *testing.T, dir string) {
			write(t, dir+"/a", "new", false)
			syncDir(t, dir)
		}, []string{"a"}, []string{"", "new", "\x00\x00\x00"}},
		{"another text", func(t *testing.T, dir string) {
			write(t, dir+"/a", "old", true)
			write(t, dir+"/a", "new", false)
		}, []string{"a"}, []string{"old", "", "new", "\x00\x00\x00"}},
		{"a file that took the place of another", func(t *testing.T, dir string) {
			write(t, dir+"/a", "old", true)
			write(t, dir+"/b", "new", true)
			must(t, os.Rename(dir+"/b", dir+"/a"))
		}, []string{"a", "b"}, []string{"old new", "new -"}},
		{"and was synced there", func(t *testing.T, dir string) {
			write(t, dir+"/a", "old", true)
			write(t, dir+"/b", "new", true)
			must(t, os.Rename(dir+"/b", dir+"/a"))
			syncDir(t, dir)
		}, []string{"a", "b"}, []string{"new -"}},
		{"removed files, one after the other", func(t *testing.T, dir string) {
			write(t, dir+"/a", "one", true)
			write(t, dir+"/b", "two", true)
			must(t, os.Remove(dir+"/a"), os.Remove(dir+"/b"))
		}, []string{"a", "b"}, []string{"one two", "- two", "- -"}},
		{"a second name", func(t *testing.T, dir string) {
			write(t, dir+"/a", "one", true)
			must(t, os.Link(dir+"/a", dir+"/b"), os.Remove(dir+"/a"))
		}, []string{"a", "b"}, []string{"one -", "one one", "- one"}},
		{"a synced file in new folders", func(t *testing.T, dir string) {
			must(t, os.MkdirAll(dir+"/x/y", 0o700))
			write(t, dir+"/x/y/a", "one", true)
		}, []string{"x/y/a"}, []string{"one"}},
		{"a folder that was filled and renamed", func(t *testing.T, dir string) {
			must(t, os.Mkdir(dir+"/x", 0o700))
			write(t, dir+"/x/a", "one", true)
			write(t, dir+"/x/b", "two", false)
			must(t, os.Rename(dir+"/x", dir+"/y"))
			syncDir(t, dir)
			write(t, dir+"/y/a", "one", true)
		}, []string{"y/a", "x/b"}, []string{"one -"}},
		{"a folder that was removed", func(t *testing.T, dir string) {
			must(t, os.Mkdir(dir+"/x", 0o700))
			write(t, dir+"/x/a", "one", true)
			must(t, os.RemoveAll(dir+"/x"))
			syncDir(t, dir)
		}, []string{"x/a"}, []string{"-"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			seen := outcomes(t, func(dir string) { c.do(t, dir) }, func(dir string) string {
				var found []string
				for _, name := range c.files {
					found = append(found, read(t, filepath.Join(dir, name)))
				}
				return strings.Join(found, " ")
			})
			for _, want := range c.want {
				if seen[want] == 0 {
					t.Errorf("%q was never left", want)
				}
				delete(seen, want)
			}
			if len(seen) > 0 {
				t.Errorf("and this was left: %v", seen)
			}
		})
	}
}

// TestCutPages checks that synced pages survive whatever is written next to them, and that pages tear only
// at sector boundaries.
func TestCutPages(t *testing.T) {
	const pages = 8
	seen := outcomes(t, func(dir string) {
		write(t, dir+"/a", strings.Repeat("o", pages*pageBytes), true)
		f, err := os.OpenFile(dir+"/a", os.O_WRONLY, 0)
		must(t, err)
		_, err = f.WriteAt(bytes.Repeat([]byte("n"), 4*pageBytes), 2*pageBytes)
		must(t, err, f.Close())
	}, func(dir string) string {
		got := read(t, dir+"/a")
		if len(got) != pages*pageBytes || strings.Trim(got[:2*pageBytes]+got[6*pageBytes:], "o") != "" {
			t.Error("something else has changed")
		}
		var short strings.Builder
		for i := 0; i < len(got); i += sectorBytes {
			if strings.Trim(got[i:i+sectorBytes], got[i:i+1]) != "" {
				t.Error("a sector is torn")
			}
			short.WriteByte(got[i])
		}
		return short.String()
	})
	if len(seen) < 10 {
		t.Errorf("only %d different ways to lose four pages", len(seen))
	}
}

// TestMapped checks that a power cut can also lose writes through a memory mapping, and that a mapping is
// coherent with write calls.
func TestMapped(t *testing.T) {
	d := open(t)
	path := filepath.Join(d.Path(), "a")
	left := map[string]bool{}
	for seed := range uint64(20) {
		write(t, path, "old", true)
		if out, err := child("map", path).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got := read(t, path); got != "two" {
			t.Fatalf("read: %q", got)
		}
		must(t, d.Cut(rand.New(rand.NewPCG(seed, 0))))
		left[read(t, path)] = true
	}
	if !left["old"] || !left["two"] || len(left) != 2 {
		t.Errorf("left: %v", left)
	}
}

// mapFile maps the file into memory. It writes "one" with a write call, checks that the mapping shows it, and
// then writes "two" through the mapping. It runs in a child process, because the test process is the FUSE
// server, which must not map its own files.
func mapFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	m, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	if string(m) != "old" {
		return fmt.Errorf("mapped at first: %q", m)
	}
	if _, err := f.WriteAt([]byte("one"), 0); err != nil {
		return err
	}
	if string(m) != "one" {
		return fmt.Errorf("mapped: %q", m)
	}
	copy(m, "two")
	return unix.Munmap(m)
}

// TestNamesOfOneFile checks that a file stays accessible while its other hard links are created, renamed
// and removed.
func TestNamesOfOneFile(t *testing.T) {
	d := open(t)
	path := filepath.Join(d.Path(), "a")
	write(t, path, "text", true)
	stop, done := make(chan struct{}), make(chan error)
	go func() {
		for {
			select {
			case <-stop:
				done <- nil
				return
			default:
			}
			_, err := os.ReadFile(path)
			if err == nil {
				err = os.Chmod(path, 0o600)
			}
			if err != nil {
				done <- err
				return
			}
		}
	}()
	for i := range 300 {
		dir := filepath.Join(d.Path(), fmt.Sprint(i))
		must(t, os.Mkdir(dir, 0o700))
		must(t, os.Link(path, filepath.Join(dir, "b")))
		must(t, os.Rename(dir, dir+"x"))
		must(t, os.RemoveAll(dir+"x"))
	}
	close(stop)
	must(t, <-done)
}

// TestFailSync checks that, after a failed sync, the data stays in the page cache, and that a power cut
// loses it even though later syncs succeed.
func TestFailSync(t *testing.T) {
	d := open(t)
	path := filepath.Join(d.Path(), "a")
	write(t, path, "old", true)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	d.FailSync(1)
	_, err = f.WriteAt([]byte("new"), 0)
	must(t, err)
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("sync: %v", err)
	}
	must(t, f.Sync(), f.Close())
	if got := read(t, path); got != "new" {
		t.Errorf("before the cut: %q", got)
	}
	must(t, d.Cut(rand.New(rand.NewPCG(1, 0))))
	if got := read(t, path); got != "old" {
		t.Errorf("after the cut: %q", got)
	}
}

func TestSlowSync(t *testing.T) {
	d := open(t)
	const slow = 50 * time.Millisecond
	d.SlowSync(slow)
	start := time.Now()
	write(t, filepath.Join(d.Path(), "a"), "new", true)
	if took := time.Since(start); took < slow {
		t.Errorf("took %s", took)
	}
	d.SlowSync(time.Hour)
	done := make(chan struct{})
	go func() {
		defer close(done)
		write(t, filepath.Join(d.Path(), "b"), "new", true)
	}()
	for stopped := false; !stopped; {
		select {
		case <-done:
			stopped = true
		default:
			// This ends the delay, whether or not the sync has already started.
			d.SlowSync(0)
		}
	}
}

// TestLimit checks that a nearly full disk reports its free space, accepts a short write, and regains space
// when a file is removed.
func TestLimit(t *testing.T) {
	d := open(t)
	path := filepath.Join(d.Path(), "a")
	const room = 10 * pageBytes
	d.Limit(room + pageBytes) // one page for the directory entry
	f, err := os.Create(path)
	must(t, err)
	var st unix.Statfs_t
	must(t, unix.Statfs(d.Path(), &st))
	if free := st.Bavail * uint64(st.Frsize); free != room {
		t.Errorf("%d bytes are free, not %d", free, room)
	}
	if err := unix.Fallocate(int(f.Fd()), 0, 0, 2*room); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("fallocate: %v", err)
	}
	n, err := f.Write(make([]byte, 2*room))
	if n != room || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("wrote %d: %v", n, err)
	}
	if _, err := os.Create(path + "b"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("create: %v", err)
	}
	must(t, f.Close(), os.Remove(path))
	write(t, path, "new", true)
	d.Unlimit()
	write(t, path, strings.Repeat("new", room), true)
}

const childEnv = "KISSVDB_DISK_CHILD"

// child returns a command that runs this test binary as a helper process. The first argument names the action
// that TestMain then performs on path.
func child(what, path string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], path)
	cmd.Env = append(os.Environ(), childEnv+"="+what)
	return cmd
}

func TestMain(m *testing.M) {
	switch os.Getenv(childEnv) {
	case "map":
		if err := mapFile(os.Args[1]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	case "open":
		_, err := Open(os.Args[1])
		fmt.Fprintln(os.Stdout, err)
		select {} // Block until the test kills this process.
	default:
		os.Exit(m.Run())
	}
}

// TestKilled checks that no mount outlives the process that serves it.
func TestKilled(t *testing.T) {
	// Skip the test if FUSE is unavailable.
	open(t)
	dir := t.TempDir()
	cmd := child("open", dir)
	out, err := cmd.StdoutPipe()
	must(t, err, cmd.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	must(t, err)
	if line != "<nil>\n" || !mounted(t, dir) {
		t.Errorf("not mounted: %s", line)
	}
	// Use a raw file descriptor. With an os.File, the Go runtime's poller would consume the kernel's
	// notifications of mount changes, which are delivered only once.
	mounts, err := unix.Open("/proc/self/mounts", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(mounts)
	must(t, cmd.Process.Kill())
	_ = cmd.Wait() // it was killed
	for mounted(t, dir) {
		// Wait for the mount table to change. No change can be missed, because the kernel also reports
		// those that happened between opening the file and this call.
		_, err := unix.Poll([]unix.PollFd{{Fd: int32(mounts), Events: unix.POLLPRI}}, -1)
		if !errors.Is(err, unix.EINTR) {
			must(t, err)
		}
	}
}

// TestConnectionStays checks that a child process does not inherit the FUSE connection. An inherited
// connection would stay open after the FUSE server is killed, and every access to the disk would then block.
func TestConnectionStays(t *testing.T) {
	open(t)
	files, err := exec.Command("ls", "-l", "/proc/self/fd").Output()
	must(t, err)
	if strings.Contains(string(files), "/dev/fuse") {
		t.Errorf("a child has\n%s", files)
	}
}

func mounted(t *testing.T, dir string) bool {
	b, err := os.ReadFile("/proc/self/mounts")
	must(t, err)
	return strings.Contains(string(b), dir)
}
