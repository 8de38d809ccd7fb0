package console

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"os"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
)

// largest is the size of a value that leaves room for a few small columns in a row of 8 MiB.
const largest = 8<<20 - 64

// TestConsoleFiles looks at blobs in the console, downloads and replaces them, and edits the largest rows.
func TestConsoleFiles(t *testing.T) {
	if !*tableEditor {
		t.Skip("needs -table-editor")
	}
	t.Parallel()
	c := harness.StartProcesses(t, 1, "--sqlite-enabled")
	node := c.Nodes()[0]
	p := console{browser.Start(t).Open(node.URL + "/"), node}
	p.DenyDownloads()
	p.exec("CREATE TABLE files(id INTEGER PRIMARY KEY, title TEXT, body BLOB)")
	p.previews()
	p.hugePicture()
	p.largestBlobs()
	p.twoLargeBlobs()
	p.largestTexts()
	p.pageOfLargeRows()
	p.check(c.Nodes())
}

// pictures returns a red image of 48 by 32 pixels in several formats.
func pictures(t *testing.T) map[string][]byte {
	picture := image.NewPaletted(image.Rect(0, 0, 48, 32), color.Palette{color.RGBA{R: 255, A: 255}})
	var asPNG, asJPEG, asGIF bytes.Buffer
	for _, err := range []error{png.Encode(&asPNG, picture), jpeg.Encode(&asJPEG, picture, nil), gif.Encode(&asGIF, picture, nil)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	files := map[string][]byte{"png": asPNG.Bytes(), "jpg": asJPEG.Bytes(), "gif": asGIF.Bytes()}
	for _, extension := range []string{"webp", "avif"} { // Go has no encoders for these.
		file, err := os.ReadFile("testdata/red." + extension)
		if err != nil {
			t.Fatal(err)
		}
		files[extension] = file
	}
	return files
}

// pad appends zeros to a file, and then the byte last, so that it has the given size.
func pad(start []byte, size int, last byte) []byte {
	file := make([]byte, size)
	copy(file, start)
	file[size-1] = last
	return file
}

// storeFile writes the first row of the table files as a second user.
func (p console) storeFile(body []byte) {
	p.T().Helper()
	p.post("/v1/sql/exec", map[string]any{
		"sql": "REPLACE INTO files VALUES (1, 'a', ?)", "params": []any{map[string][]byte{"blob": body}},
	})
}

// chooseBlob chooses the file that pad returns in the open form.
func (p console) chooseBlob(start []byte, size int, last byte) {
	p.T().Helper()
	p.WaitForText(".file:not([hidden]) button:enabled", "Choose a file")
	p.Eval(fmt.Sprintf(`{
		const bytes = new Uint8Array(%d);
		bytes.set(Uint8Array.from(atob(%q), char => char.charCodeAt(0)));
		bytes[bytes.length - 1] = %d;
		const chosen = new DataTransfer();
		chosen.items.add(new File([bytes], 'chosen'));
		const picker = document.querySelector('.file:not([hidden]) input');
		picker.files = chosen.files;
		picker.dispatchEvent(new Event('change'));
	}`, size, base64.StdEncoding.EncodeToString(start), last))
}

// downloads checks the name and the bytes of the download in the open form. Its URL has the origin of the console, so
// it must have a type that no browser opens.
func (p console) downloads(name string, want []byte) {
	p.T().Helper()
	p.Eval(`{
		const create = URL.createObjectURL;
		URL.createObjectURL = data => { URL.createObjectURL = create; window.saved = data; return create(data); };
		HTMLAnchorElement.prototype.click = function () { delete HTMLAnchorElement.prototype.click; window.savedAs = this.download; };
	}`)
	p.click("Download")
	p.Expect(`saved.arrayBuffer().then(bytes => crypto.subtle.digest('SHA-256', bytes))
		.then(sum => [savedAs, saved.type, btoa(String.fromCharCode(...new Uint8Array(sum)))].join())`,
		name+",application/octet-stream,"+digest(want))
}

func digest(file []byte) string {
	sum := sha256.Sum256(file)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// previews checks that only images get a preview, and that pages are downloaded as plain bytes.
func (p console) previews() {
	p.T().Helper()
	for extension, file := range pictures(p.T()) {
		p.storeFile(file)
		p.openTable("files")
		p.WaitForText(".cell small", fmt.Sprint(len(file), " B"))
		p.openRow(1)
		p.WaitForText(".file small", fmt.Sprintf("%d B · %s · 48 × 32", len(file), strings.ToUpper(extension)))
		p.Expect("document.querySelector('.file canvas').getContext('2d').getImageData(9, 9, 1, 1).data[0] > 250", "true")
		p.downloads("files-id-1-body."+extension, file)
	}
	const script = "<script>document.title = 'run'</script>"
	for name, file := range map[string]string{
		"files-id-1-body.bin": `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9">` + script + "</svg>",
		"files-id-1-body.gif": "GIF89a<html>" + script,
	} {
		p.storeFile([]byte(file))
		p.openTable("files")
		p.openRow(1)
		p.downloads(name, []byte(file))
		p.Expect("document.querySelector('.file:not([hidden]) small').textContent", fmt.Sprint(len(file), " B"))
		p.Expect("document.querySelectorAll('.editor :is(canvas, img, iframe, object, embed)').length", "0")
	}
}

// hugePicture checks that the console does not decode a small file whose pixels would take 324 MB.
func (p console) hugePicture() {
	p.T().Helper()
	var file bytes.Buffer
	if err := png.Encode(&file, image.NewPaletted(image.Rect(0, 0, 9000, 9000), color.Palette{color.Black})); err != nil {
		p.T().Fatal(err)
	}
	p.storeFile(file.Bytes())
	p.openTable("files")
	p.openRow(1)
	p.WaitForText(".file small", "PNG · 9000 × 9000")
	p.Expect("document.querySelectorAll('.file canvas').length", "0")
}

// largestBlobs inserts, edits, replaces and deletes a row of 8 MiB, while a second user changes its last byte.
func (p console) largestBlobs() {
	p.T().Helper()
	const stored = "SELECT concat_ws(' ', title, length(body), hex(substr(body, -1))) FROM files"
	picture := pictures(p.T())["png"]
	p.exec("DELETE FROM files")
	p.openTable("files")
	p.click("New row")
	p.chooseBlob(picture, 8<<20+1, 0)
	p.WaitForText(".field .error", "larger than 8 MiB")
	p.chooseBlob(picture, largest, 1)
	p.WaitForText(".file small", "8 MiB · PNG")
	p.save()
	p.downloads("files-id-1-body.png", pad(picture, largest, 1))

	p.set("title", "b")
	// A draft that is too large for the storage of the tab must not take the other drafts with it.
	p.Expect(`import('./console/drafts.js').then(({drafts}) => {
		drafts.set('small', {text: 'kept', href: '#/keys'});
		drafts.store();
		drafts.set('small');
		return JSON.parse(sessionStorage.drafts).map(([name]) => name).join();
	})`, "small")
	p.save()
	p.holds(stored, fmt.Sprint("b ", largest, " 01"))

	p.chooseBlob(picture, largest, 2)
	p.WaitForText(".field.edited", "body")
	p.storeFile(pad(picture, largest, 3))
	p.exec("UPDATE files SET title = 'b'")
	p.click("Save")
	p.WaitForText(".compare .differs", "0002' (8 MiB)")
	p.WaitForText(".compare .differs", "0003' (8 MiB)")
	p.click("Keep mine")
	p.settled()
	p.holds(stored, fmt.Sprint("b ", largest, " 02"))

	p.storeFile(pad(picture, largest, 4))
	p.exec("UPDATE files SET title = 'b'")
	p.confirm("Delete", "Delete id 1?")
	p.WaitForText(".editor .error", "so it was not deleted")
	p.confirm("Delete", "Delete id 1?")
	p.holds("SELECT count(*) FROM files", "0")
}

// twoLargeBlobs replaces the first of two blobs in a row. The write has no room for any old bytes of the second.
func (p console) twoLargeBlobs() {
	p.T().Helper()
	const size = largest - 100_000
	p.exec(fmt.Sprintf("CREATE TABLE pairs(a BLOB, b BLOB); INSERT INTO pairs VALUES (zeroblob(%d), randomblob(90000))", size))
	p.openTable("pairs")
	p.openRow(1)
	p.chooseBlob(nil, size, 1)
	p.WaitForText(".field.edited", "a")
	p.save()
	p.holds("SELECT hex(substr(a, -1)) || ' ' || length(b) FROM pairs", "01 90000")
}

// largestTexts saves a row whose text of 8 MiB would take 16 MiB in JSON.
func (p console) largestTexts() {
	p.T().Helper()
	p.exec(fmt.Sprintf(`CREATE TABLE texts(title, body); INSERT INTO texts VALUES ('a', printf('%%.*c', %d, '"'));
		CREATE VIEW text_view AS SELECT * FROM texts`, largest))
	p.openTable("text_view")
	p.openRow(1)
	p.WaitForText(".field button:not([hidden])", "Show the long value")
	p.openTable("texts")
	p.Expect(cells(1), "…8 MiB")
	p.openRow(1)
	p.set("title", "b")
	p.save()
	p.holds("SELECT title || length(body) FROM texts", fmt.Sprint("b", largest))
}

// pageOfLargeRows checks that a page does not read its large values, by comparing it with a query that does.
func (p console) pageOfLargeRows() {
	p.T().Helper()
	for range 51 {
		p.exec(fmt.Sprintf("INSERT INTO files(body) VALUES (zeroblob(%d))", largest))
	}
	p.openTable("files")
	p.WaitForText(".count", "Rows 1–50")
	p.WaitForText("tr:nth-child(50) .cell small", "8 MiB")
	times := p.Eval(`import('./console/session.js').then(async ({session}) => {
		const {sql, params} = session.last.call.body;
		const fastest = async (sql, params) => {
			let best = Infinity;
			for (let i = 0; i < 5; i++) {
				const start = performance.now();
				await session.background.query(sql + ' -- ' + i, params);
				best = Math.min(best, performance.now() - start);
			}
			return best;
		};
		return await fastest(sql, params) + ' ' + await fastest('SELECT substr(body, 1, 120) FROM files');
	})`)
	var page, whole float64
	if _, err := fmt.Sscan(times, &page, &whole); err != nil || page > whole/3 {
		p.T().Errorf("a page takes %.0f ms, and reading its values %.0f ms: %v", page, whole, err)
	}
	p.T().Logf("a page takes %.0f ms, and reading its values %.0f ms", page, whole)
	p.WaitForText(".pager .live:not([hidden])", "")

	p.open("sql")
	p.fill(".sql textarea", "SELECT body FROM files LIMIT 1")
	p.click("Run")
	p.WaitForText(".table td", "00…' (8 MiB)")
}
