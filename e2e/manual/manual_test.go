package manual

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/ports"
)

// manualPages returns the paths of all pages, relative to the root of the module.
func manualPages(t *testing.T) []string {
	t.Helper()
	pages := []string{
		"README.md", "CONTRIBUTING.md", "CHANGELOG.md", "e2e/benchmarks/README.md",
		"e2e/benchmarks/RESULTS.md", "e2e/README.md", "api/client/README.md",
	}
	for _, pattern := range []string{"docs/*.md", "docs/decisions/*.md", "docs/releases/*.md", "docs/examples/*.md"} {
		found, err := filepath.Glob(filepath.Join(harness.Root(), pattern))
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: %d pages, %v", pattern, len(found), err)
		}
		for _, path := range found {
			pages = append(pages, strings.TrimPrefix(path, harness.Root()+"/"))
		}
	}
	return pages
}

// manualBlock matches a code block that TestManual runs, and the block directly after it,
// which is its expected output. The language determines what is done:
//
//	sh          run the commands
//	ini         start a node with these variables
//	html        open the page in a browser
//	go          save it as main.go, if it is a whole program
//	js, python  run all such blocks of the page as one program
var manualBlock = regexp.MustCompile("(?ms)^```(sh|ini|html|go|js|python)\n(.*?)^```\n(?:\n```[a-z]+\n(.*?)^```\n)?")

// interpreters maps a language to the command that runs a program from standard input.
var interpreters = map[string]string{"js": "node --input-type=module", "python": "python3 -"}

// threeNodes holds the settings of the first node of a three-node cluster. They are prepended to each ini
// code block in the manual that does not set NODE_ID.
const threeNodes = `NODE_ID=n1
BIND_ADDR=db1
DATA_DIR=/var/lib/kissvdb
CLUSTER_PEERS=n1=db1:9918,n2=db2:9918,n3=db3:9918
`

// shownText matches the text that the html block of a page must eventually show.
var shownText = regexp.MustCompile("The page shows `([^`]+)`")

// TestManual runs the examples of each page from top to bottom and compares their output with the page.
// Each page gets an empty cluster of three nodes. A page with ini blocks starts its own nodes instead.
func TestManual(t *testing.T) {
	t.Parallel()
	for _, page := range manualPages(t) {
		text := harness.ReadFile(t, page)
		if !hasExamples(text) || strings.HasSuffix(page, ".es.md") || page == "docs/LIBRARIES.md" {
			// Skip the page. A translation need not be run, because it has the same code blocks as its
			// original. The recipes for libraries are run by e2e/thirdparty/recipes.
			continue
		}
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			walk := newWalkthrough(t)
			if !strings.Contains(text, "\n```ini\n") {
				walk.startCluster(text)
			}
			walk.follow(text)
		})
	}
}

// hasExamples reports whether a page has a block to run. Go code runs only through an sh block.
func hasExamples(page string) bool {
	return slices.ContainsFunc(manualBlock.FindAllStringSubmatch(page, -1), func(block []string) bool { return block[1] != "go" })
}

// walkthrough runs the examples of a page, with the page's hosts mapped to local ports.
type walkthrough struct {
	t       *testing.T
	dir     string
	environ []string // the environment of the shell
	// addresses replaces the addresses in the page with the addresses of the test's nodes.
	addresses *strings.Replacer
	nodes     *harness.Processes // the nodes that the page has started
	variables map[string]string  // the settings of the last node started

	backups string // the directory that replaces backupFolder
	// waitBackedUp waits until the continuous backup has all writes. It is nil if there is no continuous
	// backup.
	waitBackedUp func()
}

func newWalkthrough(t *testing.T) *walkthrough {
	if testing.Short() {
		t.Skip("starts processes")
	}
	bin := harness.Program(t)
	python := harness.Path("api/client/python")
	w := &walkthrough{t: t, dir: t.TempDir(), nodes: harness.NewProcesses(t, 0), variables: map[string]string{}}
	w.environ = []string{"PATH=" + filepath.Dir(bin) + ":" + os.Getenv("PATH"), "CURL_HOME=" + w.dir, "PYTHONPATH=" + python}
	w.save(".curlrc", "silent\nshow-error\n")
	harness.CopyExamples(t, filepath.Join(w.dir, "docs/examples"), "docs/examples")
	t.Cleanup(w.nodes.KillAll)
	listen := ports.Addresses(t, 8)
	var pairs []string
	for i := range 4 {
		host := fmt.Sprintf("db%d", i+1)
		pairs = append(pairs, host+":9917", listen[i], fmt.Sprintf("localhost:99%d7", i+1), listen[i], host+":9918", listen[4+i], "BIND_ADDR="+host, "BIND_ADDR=127.0.0.1\nPORT="+portOf(listen[i]))
	}
	w.addresses = strings.NewReplacer(pairs...)
	return w
}

func portOf(address string) string {
	_, port, _ := strings.Cut(address, ":")
	return port
}

// exampleScript matches a link to a program that the reader copies into the working directory.
var exampleScript = regexp.MustCompile(`\]\((?:examples/)?(\w+\.py)\)`)

// follow runs the examples of a page.
func (w *walkthrough) follow(page string) {
	w.t.Helper()
	for _, script := range exampleScript.FindAllStringSubmatch(page, -1) {
		w.save(script[1], w.addresses.Replace(harness.ReadFile(w.t, "docs/examples/"+script[1])))
	}
	var interpreter, program, output string
	for _, block := range manualBlock.FindAllStringSubmatch(page, -1) {
		switch language, code, want := block[1], block[2], block[3]; language {
		case "sh":
			if strings.Contains(code, "go get ") {
				code = w.offline(code)
			}
			if w.waitBackedUp != nil && strings.Contains(code, backupFolder) {
				w.waitBackedUp()
				code = strings.ReplaceAll(code, backupFolder, w.backups)
			}
			w.try(code, want)
		case "ini":
			if !strings.Contains(code, "NODE_ID=") {
				code = threeNodes + code
			}
			w.start(code)
		case "html":
			for _, text := range shownText.FindAllStringSubmatch(page, -1) {
				defer w.browse(code)(text[1])
			}
		case "go":
			if strings.HasPrefix(code, "package main\n") {
				w.save("main.go", w.addresses.Replace(code))
			}
		default:
			interpreter, program, output = interpreters[language], program+code, output+want
		}
	}
	if program != "" {
		w.try(interpreter+" <<'END'\n"+program+"END\n", output)
	}
}

// offline rewrites commands so that go get takes this module from the working tree, and
// lets the go command use the caches of this test but not the network.
func (w *walkthrough) offline(commands string) string {
	w.t.Helper()
	root := harness.Root()
	harness.Path("api/client") // The examples are compiled with the client.
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOFLAGS"} {
		value, err := exec.Command("go", "env", name).Output()
		if err != nil {
			w.t.Fatal(err)
		}
		w.environ = append(w.environ, name+"="+strings.TrimSpace(string(value)))
	}
	w.environ = append(w.environ, "GOPROXY=off", "GOSUMDB=off")
	replace := fmt.Sprintf("go mod edit -replace '%s=%s'\n", strings.TrimSuffix(harness.Module, "/"), root)
	return strings.Replace(commands, "go get ", replace+"go get ", 1)
}

// save writes a file in the working directory of the examples and returns its path.
func (w *walkthrough) save(name, content string) string {
	w.t.Helper()
	path := filepath.Join(w.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		w.t.Fatal(err)
	}
	return path
}

// backupFolder is the manual's BACKUP_TO.
const backupFolder = "/mnt/backups"

// startCluster starts the cluster of a page, with a continuous backup if the page reads one.
func (w *walkthrough) startCluster(page string) {
	if !strings.Contains(page, "\nkissvdb backup log "+backupFolder) {
		w.use(harness.StartProcesses(w.t, 3, "--sqlite-enabled"))
		return
	}
	w.backups = filepath.Join(w.dir, "continuous")
	c := harness.StartProcesses(w.t, 3, "--sqlite-enabled", "--backup-to", w.backups)
	w.use(c)
	// Keep temporary files in the test's directory, because w.try may kill a command before it has cleaned
	// up.
	w.environ = append(w.environ, "TMPDIR="+w.dir)
	w.waitBackedUp = func() {
		offset, err := c.Leader().Do(harness.RequestContext(w.t), "GET", "/v1/state?limit=1&consistency=linearizable", nil, nil)
		if err != nil {
			w.t.Fatal(err)
		}
		c.WaitBackedUp(offset)
	}
}

// use directs the examples to a running cluster.
func (w *walkthrough) use(c *harness.Processes) {
	var pairs []string
	for i, p := range c.Nodes() {
		pairs = append(pairs, fmt.Sprintf("localhost:99%d7", i+1), strings.TrimPrefix(p.URL, "http://"))
	}
	w.addresses = strings.NewReplacer(pairs...)
	w.environ = append(w.environ, "PORT="+portOf(pairs[1]))
}

// ollamaURL is the manual's provider of embeddings, which the test replaces with a stand-in.
const ollamaURL = "http://localhost:11434"

// start starts a node with the previous node's settings plus the settings in block. The first block of a
// page describes n1, and also starts n2 and n3.
func (w *walkthrough) start(block string) {
	w.t.Helper()
	if strings.Contains(block, ollamaURL) {
		_, url := harness.ServeProvider(w.t, 384)
		block = strings.ReplaceAll(block, ollamaURL, url)
	}
	texts := []string{block}
	if len(w.nodes.Nodes()) == 0 {
		for _, i := range []string{"2", "3"} {
			texts = append(texts, strings.NewReplacer("NODE_ID=n1", "NODE_ID=n"+i, "BIND_ADDR=db1", "BIND_ADDR=db"+i).Replace(block))
		}
	} else {
		delete(w.variables, "CLUSTER_PEERS")
	}
	for _, text := range texts {
		for line := range strings.Lines(w.addresses.Replace(text)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			w.variables[name] = value
		}
		p := w.nodes.Add(w.variables["NODE_ID"], "http://127.0.0.1:"+w.variables["PORT"])
		paths := strings.NewReplacer("/etc/kissvdb", filepath.Join(w.dir, "certs", p.ID), "/var/lib/kissvdb", filepath.Join(w.dir, "data", p.ID))
		var environ []string
		for name, value := range w.variables {
			environ = append(environ, name+"="+paths.Replace(value))
		}
		p.SetEnv(environ...)
		if p.ID == "n1" {
			w.environ = append(w.environ, environ...)
		}
		p.Start()
	}
	w.nodes.WaitReady()
}

// try runs commands until their output matches want. If want is empty, they must succeed.
func (w *walkthrough) try(commands, want string) {
	w.t.Helper()
	shell := exec.Command("bash", "-euo", "pipefail", "-c", w.addresses.Replace(commands))
	shell.Dir, shell.Env = w.dir, w.environ
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	printed := &transcript{}
	shell.Stdout, shell.Stderr = printed, printed
	if err := shell.Start(); err != nil {
		w.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- shell.Wait() }()
	defer func() {
		// Kill the shell and its children, because a command that follows a stream never exits by itself.
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL)
	}()

	clienttest.WaitFor(w.t, "the output of "+commands, func() error {
		select {
		case err := <-ended:
			ended <- err
			if got := printed.String(); err != nil || want != "" && !harness.MatchesOutput(got, want) || want == "" && strings.Contains(got, `"error":`) {
				w.t.Fatalf("%s\nprints (%v)\n%s\nthe page has\n%s", commands, err, got, want)
			}
			return nil
		default:
		}
		if want == "" || !harness.MatchesOutput(printed.String(), want) {
			return fmt.Errorf("it has printed\n%s\nthe page has\n%s", printed, want)
		}
		return nil
	})
}

// browse opens a web page, and returns a function that waits until the page shows a text.
func (w *walkthrough) browse(html string) func(text string) {
	w.t.Helper()
	if _, err := exec.LookPath("chromium"); err != nil {
		w.t.Log("there is no chromium to try the web page with")
		return func(string) {}
	}
	opened := browser.Start(w.t).Open("file://" + w.save("page.html", w.addresses.Replace(html)))
	return func(text string) {
		w.t.Helper()
		clienttest.WaitFor(w.t, "the web page to show "+text, func() error {
			if shown := opened.Eval("document.body.innerText"); !strings.Contains(shown, text) {
				return fmt.Errorf("the page shows %q, and has logged %q", shown, opened.Lines())
			}
			return nil
		})
	}
}

// transcript is what a shell has printed so far.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// outline returns what a page and its translation must have in common: the code blocks, the links to
// other pages, and the sequence of headings, table rows and list items.
func outline(text string) (lines []string) {
	lines = fenced.FindAllString(text, -1)
	lines = append(lines, link.FindAllString(strings.ReplaceAll(text, ".es.md", ".md"), -1)...)
	for line := range strings.Lines(fenced.ReplaceAllString(text, "")) {
		if mark := regexp.MustCompile(`^(#+ |\| |- |\d\. |    .*)`).FindString(line); mark != "" {
			lines = append(lines, mark)
		}
	}
	return lines
}

// TestSpanishPage checks that docs/PRODUCTION.md and its Spanish translation have the same code blocks and
// the same structure.
func TestSpanishPage(t *testing.T) {
	english, spanish := outline(harness.ReadFile(t, "docs/PRODUCTION.md")), outline(harness.ReadFile(t, "docs/PRODUCTION.es.md"))
	for i := range max(len(english), len(spanish)) {
		if i >= len(english) || i >= len(spanish) || english[i] != spanish[i] {
			t.Fatalf("the pages differ in part %d of %d and %d:\n%q\n%q", i, len(english), len(spanish), english[min(i, len(english)-1)], spanish[min(i, len(spanish)-1)])
		}
	}
}

var (
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	fenced   = regexp.MustCompile("(?ms)^```.*?^```$")
	anchorID = regexp.MustCompile(`<a id="([^"]+)">`)
	notInURL = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the anchors that GitHub generates for the headings of a page, and its explicit anchors.
func anchors(text string) map[string]bool {
	all := map[string]bool{"": true}
	for _, h := range heading.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
		all[strings.ReplaceAll(notInURL.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-")] = true
	}
	for _, id := range anchorID.FindAllStringSubmatch(text, -1) {
		all[id[1]] = true
	}
	return all
}

// TestManualLinks checks that the manual's links to other pages and to source files have existing targets.
func TestManualLinks(t *testing.T) {
	for _, page := range manualPages(t) {
		for _, l := range link.FindAllStringSubmatch(harness.ReadFile(t, page), -1) {
			if strings.Contains(l[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(l[1], "#")
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(filepath.Join(harness.Root(), target)); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, l[1])
			} else if anchor != "" && !anchors(harness.ReadFile(t, target))[anchor] {
				t.Errorf("%s links to %s, which has no such heading", page, l[1])
			}
		}
	}
}

var (
	goCommand = regexp.MustCompile(`go (?:run|test|generate|build|install) [^\n|` + "`" + `]*`)
	localPath = regexp.MustCompile(`(?:^| )\./([\w/-]+)`)
	testName  = regexp.MustCompile(`-(?:run|bench) '?\^?(\w+)`)
)

// TestManualGoCommands checks that the packages and tests named in go commands exist.
func TestManualGoCommands(t *testing.T) {
	for _, page := range manualPages(t) {
		for _, command := range goCommand.FindAllString(harness.ReadFile(t, page), -1) {
			var sources strings.Builder
			for _, path := range localPath.FindAllStringSubmatch(command, -1) {
				files, _ := filepath.Glob(filepath.Join(harness.Root(), path[1], "*.go"))
				if len(files) == 0 {
					t.Errorf("%s: %s: there is no package %s", page, command, path[1])
				}
				for _, file := range files {
					text, err := os.ReadFile(file)
					if err != nil {
						t.Fatal(err)
					}
					sources.Write(text)
				}
			}
			name := testName.FindStringSubmatch(command)
			if name != nil && !regexp.MustCompile(`(?m)^func (Test|Benchmark)\w*`+strings.TrimPrefix(name[1], "Test")).MatchString(sources.String()) {
				t.Errorf("%s: %s: there is no such test", page, command)
			}
		}
	}
}
