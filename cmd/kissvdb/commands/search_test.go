package commands

import (
	"regexp"
	"strings"
	"testing"
)

func TestSearchDocuments(t *testing.T) {
	_, port := serveOnFreePort(t, "--logs", "error", "--max-doc-find", "3")
	for id, doc := range map[string]string{
		"desk": `{"name":"Desk","about":"It is old. ` + strings.Repeat("𝄞 Made of oak, ", 5) + `with\n room for an old lamp.","tags":["wood"]}`,
		"lamp": `{"name":"Desk lamp","about":"Gets hot","tags":["wood","light"],"parts":[{"of":{"kind":"bulb"}}]}`,
		"sign": `{"name\u001b[2J":"\u001b]0;neon\u0007 neon\u202e\u009b","tags":["\u009b2J"]}`,
		"tale": `{"about":"Tale` + strings.Repeat(" on", 100) + `"}`,
	} {
		(&call{args: []string{"doc", "put", "shop", id, doc}, stdout: "shop/" + id + ": revision 1\n"}).check(t, port)
	}
	const desk, lamp = "desk\tS\tabout\t…for an old [lamp].\n", "lamp\tS\tname\tDesk [lamp]\n"
	score := regexp.MustCompile(`\d+\.\d+`)
	for _, c := range []call{
		{args: []string{"which", "lamps?", "--language", "english"}, stdout: lamp + desk},
		{args: []string{"old, lamp", "--in", "about"}, stdout: "desk\tS\tabout\t…room for an [old] [lamp].\n"},
		{args: []string{"lamp", "--in", "name=0.1,about^50"}, stdout: desk + lamp},
		{args: []string{"-hot", "lamp"}, stdout: desk},
		{args: []string{"-hot", "--syntax", "plain"}, stdout: "lamp\tS\tabout\tGets [hot]\n"},
		{args: []string{"-old lamp"}, stdout: lamp},
		{args: []string{"lamp", "--local", "-oak", "-otable"}, stdout: "ID    SCORE  TITLE      FIELD  TEXT\nlamp  S  Desk lamp  name   Desk [lamp]\n1 of 1 match\n"},
		{args: []string{"--", "-hot", "lamp"}, stdout: desk},
		{args: []string{`"desk`, `lamp"`}, stdout: "lamp\tS\tname\t[Desk lamp]\n"},
		{args: []string{"tale"}, stdout: "tale\tS\tabout\t[Tale]" + strings.Repeat(" on", 64) + " o…\n"},
		{args: []string{"lamp", "--offset", "1", "--fields", "name"}, stdout: "desk\tS\t\t{\"name\":\"Desk\"}\n"},
		{args: []string{"lamp", "--filter", `{"$id":"desk"}`}, stdout: desk},
		{args: []string{"lamp", "--limit", "1", "--facets", "tags"}, stdout: lamp + "\ntags\t2\t\"wood\"\ntags\t1\t\"light\"\n"},
		{args: []string{"neon", "--facets", "tags"}, stdout: "sign\tS\t" + `name\u001b[2J` + "\t" + `\u001b]0;[neon]\u0007 [neon]\u202e\u009b` + "\n\ntags\t1\t" + `"\u009b2J"` + "\n"},
		{args: []string{"hot", "--fields", "about", "-o", "json"},
			stdout: `{"hits":[{"id":"lamp","revision":1,"doc":{"about":"Gets hot"},"score":S,"highlights":{"about":[[5,8]]}}],"count":1}` + "\n"},
		{args: []string{"sofa", "-o", "json"}, stdout: `{"hits":[],"count":0}` + "\n"},
		{args: []string{"hot", "--offset", "1", "--facets", "name", "-o", "jsonl"}, stdout: `{"count":1,"facets":{"name":[{"value":"Desk lamp","count":1}]}}` + "\n"},
		{args: []string{"--fields", "none"}, stdout: "desk\tS\t\t{}\nlamp\tS\t\t{}\nsign\tS\t\t{}\n", stderr: "warning: the node returns at most 3 hits"},
		{args: []string{"gets", "ho", "--prefix", "--match", "all"}, stdout: "lamp\tS\tabout\t[Gets] [hot]\n"},
		{args: []string{"lamp", "--sort", "name,-$score"}, stdout: desk + lamp},
		{args: []string{"lamp", "--sort", "-name"}, stdout: lamp + desk},
		{args: []string{"bulb", "--in", "parts.of.kind,tags"}, stdout: "lamp\tS\tparts.0.of.kind\t[bulb]\n"},
		{args: []string{"lamp", "--in", "name,abut"}, stdout: lamp, stderr: "note: --in: no document of shop has the field abut\n"},
		{args: []string{"bulb", "--in", "parts.of.knd"}, stderr: "note: --in: no document of shop has the field parts.of.knd\n"},
		{args: []string{"lamp", "--filter", `{"tags":"wood"}`}, stderr: `note: tags holds arrays, which equal no element; {"tags":{"$contains":"wood"}}`},
		{args: []string{"lamp", "--match", "most"}, code: exitError, stderr: "kissvdb: invalid_argument: "},
		{args: []string{"lamp", "--in", "name=high"}, code: exitUsage, stderr: `kissvdb: --in: the weight in "name=high" is not`},
		{args: []string{"lamp", "--limit"}, code: exitUsage, stderr: "kissvdb: --limit: "},
		{args: []string{"lamp", "--lingo", "english"}, code: exitUsage, stderr: "kissvdb: unknown flag --lingo"},
		{args: []string{"lamp", "--language", "klingon"}, code: exitError, stderr: "kissvdb: invalid_argument: "},
	} {
		stdout, stderr, code := runOnce(append([]string{"doc", "search", "shop", "--port", port}, c.args...)...)
		if score.ReplaceAllString(stdout, "S") != c.stdout || code != c.code || !strings.HasPrefix(stderr, c.stderr) || c.stderr == "" && stderr != "" {
			t.Errorf("%q: exit %d\n%s%s\nwant %d\n%s%s", c.args, code, stdout, stderr, c.code, c.stdout, c.stderr)
		}
	}
}

func TestSearchVectors(t *testing.T) {
	const near, far = "near\t-5.000000\t{\"note\":\"river\"}\n", "far\t-10.000000\t{\"name\":\"river\"}\n"
	_, port := serveOnFreePort(t, "--logs", "error")
	for _, c := range []call{
		{args: []string{"create", "map", "--dim", "2", "--metric", "euclidean"}, stdout: "map: created\n"},
		{args: []string{"put", "map", "near", "[3,4]", "--meta", `{"note":"river","old":1}`}, stdout: "map/near: written\n"},
		{args: []string{"put", "map", "far", "[6,8]", "--meta", `{"name":"river"}`}, stdout: "map/far: written\n"},
		{args: []string{"patch", "map", "near", `{"old":null}`}, stdout: "map/near: written\n"},
		{args: []string{"patch", "map", "near", "null"}, code: exitUsage, stderr: "kissvdb: <patch>: is not a JSON object"},
		{args: []string{"patch", "map", "none", `{}`}, code: exitNotFound, stderr: "kissvdb: not_found: "},
		{args: []string{"search", "map", "[0,0]", "-k1", "--include-vector"}, stdout: "near\t-5.000000\t{\"note\":\"river\"}\t[3,4]\n"},
		{args: []string{"search", "map", "[0,0]", "-k1", "--text", "rivering", "--language", "english", "--in", "name"}, stdout: "far\t0.032522\t{\"name\":\"river\"}\n"},
		{args: []string{"search", "map", "[0,0]", "--in", "name"}, code: exitUsage, stderr: "kissvdb: --language, --in: need --text"},
		{args: []string{"search", "map", "[0,0]", "--text-weight", "0"}, code: exitUsage, stderr: "kissvdb: --syntax, --text-weight: need --text"},
		{args: []string{"search", "map", "[0,0]", "--text", "river", "--text-weight", "NaN"}, code: exitUsage, stderr: "kissvdb: --text-weight: "},
		{args: []string{"search", "map", "[0,0]", "-k1", "--text", "-river", "--syntax", "plain", "--in", "name"}, stdout: "far\t0.032522\t{\"name\":\"river\"}\n"},
		{args: []string{"search", "map", "[0,0]", "-k1", "--text", "river", "--in", "name", "--text-weight", "0", "-otable"},
			stdout: "ID    SCORE     VECTOR_SCORE  TEXT_SCORE  META\nnear  0.032787  -5.000000                 {\"note\":\"river\"}\n"},
		{args: []string{"create", "map", "--dim", "2", "--metric", "euclidean", "--exist-ok"}, stdout: "map: ready\n"},
		{args: []string{"create", "map", "--dim", "2", "--exist-ok"}, code: exitConflict, stderr: "kissvdb: already_exists: collection map exists with dim 2 and metric euclidean"},
		{args: []string{"search", "map", "[0,0]", "--group-by", "name"}, stdout: near + far},
		{args: []string{"search", "map", "[0,0]", "--group-by", "absent"}, stdout: near, stderr: "warning: --group-by: no hit has the field absent"},
		{args: []string{"search", "map", "[0,0]", "--group-by", "absent", "--group-limit", "2"}, stdout: near + far, stderr: "warning: --group-by: "},
		{args: []string{"search", "map", "[0,0]", "--group-limit", "2"}, code: exitUsage, stderr: "kissvdb: --group-limit: needs --group-by"},
		{args: []string{"find", "map", "--count"}, stdout: "2\n"},
		{args: []string{"find", "map", "--limit", "1", "--include-vector"}, stdout: "far\t{\"name\":\"river\"}\t[6,8]\n"},
		{args: []string{"find", "map", `{"note":"river"}`, "-ojsonl"}, stdout: `{"id":"near","meta":{"note":"river"}}` + "\n"},
		{args: []string{"find", "none"}, code: exitNotFound, stderr: "kissvdb: not_found: "},
	} {
		c.args = append([]string{"vector"}, c.args...)
		c.check(t, port)
	}
}
