package folder

import (
	"strings"
	"testing"
)

// name is the title of the tests' files if their texts have none.
const name = "a.b"

// expectTitles checks the title of each text in files with the extensions.
func expectTitles(t *testing.T, titles map[string]string, extensions ...string) {
	t.Helper()
	for text, want := range titles {
		for _, extension := range extensions {
			if got := findTitle(text, name+extension); got != want {
				t.Errorf("%s: %.200q has the title %q, want %q", extension, text, got, want)
			}
		}
	}
}

func TestTitleOfFrontMatter(t *testing.T) {
	t.Parallel()
	expectTitles(t, map[string]string{
		"": name,

		"---\ntitle: Pumps\n---\n# Other":                      "Pumps",
		"\n---\ntitle: Pumps\nweight: 3\n---\n":                "Pumps",
		"\ufeff---\ntitle: Pumps\n---\n# Other":                "Pumps",
		"---\ntitle: >-\n  Two\n  lines\nby: Ann\n---\n":       "Two lines",
		"---\n  by: Ann\n  title: Pumps\n---\n":                "Pumps",
		"---\n{by: Ann, title: Pumps}\n---\n":                  "Pumps",
		"---\nname: &n Pumps\ntitle: *n\n---\n":                "Pumps",
		"---\nabout: \"A\ntitle: Other\"\ntitle: Pumps\n---\n": "Pumps",
		"---\nTitle: Other\ntitle: Pumps\ntitle: Other\n---\n": "Pumps",
		"---\ntitle: __init__ <T>\n---\n":                      "__init__ <T>",
		"---\nTitle: 1.50\n---\n":                              "1.50",
		"---\ntitle: null\n---\n":                              name,
		"---\ntitle:\n  en: Other\n---\n":                      name,
		"---\nseo:\n  title: Other\nsubtitle: Other\n---":      name,

		"+++\ntitle = \"A \\\"pump\\\"\"\n+++\n":                    `A "pump"`,
		" \n\n+++\ntitle = 'Pumps'\n+++\n":                          "Pumps",
		"+++\ntitle = 'Pumps'\n  [extra]\n  title = 'Other'\n+++\n": "Pumps",
		"+++\n  title = \"Pumps\" # a remark\n+++\n":                "Pumps",
		"+++\ntitle = \"\"\"\nTwo\nlines\"\"\"\n+++\n":              "Two lines",
		"+++\ntitle = 404\n+++\n":                                   "404",
		"+++\n[extra]\ntitle = 'Other'\n+++\n":                      name,

		// The front matter is invalid.
		"---\ntags: [\ntitle: 'It''s' # a remark\n...\n":              "It's",
		"---\ntitle: Pumps: a guide\n---":                             "Pumps: a guide",
		"---\ntitle:Pumps\n---":                                       "Pumps",
		"---\ntitle = \"Pumps\"\n---":                                 "Pumps",
		"+++\ntitle = Pumps\n+++\n":                                   "Pumps",
		"+++\nby = Ann\n  title = 'Pumps'\n  [extra]\n  a = 1\n+++\n": "Pumps",
		"+++\nby = Ann\ntitle = '''\nPumps'''\n+++\n":                 "Pumps",
		"+++\nby = Ann\n[extra]\ntitle = 'Other'\n+++\n":              name,
	}, ".md", ".mdx", ".markdown", ".rst", ".txt")
}

func TestTitleOfLargeFrontMatter(t *testing.T) {
	t.Parallel()
	expectTitles(t, map[string]string{
		"---\ntitle: Pumps\n# a remark\napi: " + strings.Repeat("eJz", 100_000) + "\n---\n": "Pumps",
		"+++\ntitle = 'Pumps'\n" + strings.Repeat("[[parts]]\n", 30_000) + "+++\n":          "Pumps",
		"---\n# a remark\nparts:\n" + strings.Repeat("- a seal\n", 30_000) + "---\n# Pumps": "Pumps",
	}, ".md")
}

// TestRepeatedKeysAreNotCompared covers YAML's decoder, which makes an error for each pair of equal keys.
func TestRepeatedKeysAreNotCompared(t *testing.T) {
	const keys = 500
	for _, invalid := range []string{"", "tags: [\n"} {
		text := "---\ntitle: {" + strings.Repeat("a,", keys) + "}\n" + invalid + "---\n"
		if allocations := testing.AllocsPerRun(1, func() { findTitle(text, "a.md") }); allocations > keys*keys/4 {
			t.Errorf("%.20q needs %v allocations", text, allocations)
		}
	}
}

func TestTitleOfLargeMarkdown(t *testing.T) {
	t.Parallel()
	image := "![logo](data:image/png;base64," + strings.Repeat("A", 100_000) + ")"
	prose := strings.Repeat("Some text.\n\n", 10_000)
	expectTitles(t, map[string]string{
		image + "\n\n# Pumps":                               "Pumps",
		"# " + image + " Pumps":                             "Pumps",
		prose + "# Pumps":                                   "Pumps",
		"# [Pumps][p]\n" + prose + "[p]: a.md":              "Pumps",
		strings.Repeat("- ", 400_000) + "a\n\n# Pumps":      "Pumps",
		strings.Repeat("*a_ [b](\n", 100_000) + "\n# Pumps": "Pumps",
	}, ".md")
	logo := `<img src="data:image/png;base64,` + strings.Repeat("A", 100_000) + `">`
	links := strings.Repeat("[issue]: https://example.com/issues/1\n", 1000)
	expectTitles(t, map[string]string{
		logo + "<h1>Pumps</h1>" + logo:                            "Pumps",
		"# Pumps [![build][b]][p]\n\n" + links + "[b]: b\n[p]: p": "Pumps",
		strings.Repeat("<td>Ann</td>\n", 2000) + "<h1>Pumps</h1>": "Pumps",
	}, ".md")
	expectTitles(t, map[string]string{prose + "Pumps\n=====": "Pumps"}, ".rst")
}

func TestTitleOfMarkdown(t *testing.T) {
	t.Parallel()
	expectTitles(t, map[string]string{
		"{\n  \"title\": \"Pumps\"\n}\n# Other":          "Pumps",
		"---\ntitle:\n# a remark\nby: Ann\n---\n# Pumps": "Pumps",
		"---\n# a remark\n---\n# Pumps":                  "Pumps",
		`{"title": 10000000}`:                            "10000000",
		"---\n---\ntitle: Other\n\n---\n":                name,
		"---\ntitle: Other\n\n# Pumps":                   "Pumps",
		"\n---\n# Pumps\nText\n\n---\n":                  "Pumps",

		"#hashtag\n#\n## ##\n":                             name,
		"Text\n\n## See also":                              name,
		"Other\n---\n":                                     name,
		"Intro\n\n## Other\n  # Pumps in C# ##":            "Pumps in C#",
		"# " + strings.Repeat("{% :a: ", 8000):             name,
		"# C#":                                             "C#",
		"Two\nlines\n===\n":                                "Two lines",
		"=====\nPumps\n=====\n":                            "Pumps",
		"# ![logo](a.png)\n# Pumps":                        "Pumps",
		"Text\n\n---\n- item\nmore\n---\n> Q\n===\n":       name,
		"> # Other\n\n- # Other\n":                         name,
		"Set the <title> and <h1>.\n\n# Pumps":             "Pumps",
		"<div align=center>\n# Pumps\n</div>":              "Pumps",
		"<h1>\n  <img src=a.png>\n  Pumps\n</h1>\n# Other": "Pumps",
		"import A from './a'\n\n<A b={1} />\n# Pumps":      "Pumps",
		"# Pumps\n" + strings.Repeat("text\n", 1<<18):      "Pumps",
	}, ".md", ".mdx", ".MARKDOWN")
}

func TestTitleIsNotInCodeOrComments(t *testing.T) {
	t.Parallel()
	titles := map[string]string{
		"~~~\nOther\n===\n":                          name,
		"<!-- a remark -->\nPumps\n=====\n\n# Other": "Pumps",
	}
	for _, before := range []string{
		"```sh\n# Other\n```",
		"````\n```\n# Other\n~~~~\n````",
		"- ```\n  # Other\n  ```",
		"```code``` in a line",
		"```\n<!--\n```",
		"    # Other\n---",
		"`<h1>Other</h1>`",
		"<Tab>\n```sh\nls\n\n# Other\n```\n</Tab>",
		"<!--\n\n# Other\n-->",
		"<!-- <h1>Other</h1> -->",
		"<pre>\n# Other\n</pre>",
		"{/*\n# Other\n*/}",
		"{/* a remark */}",
		"export const script = `\n# Other\n`;",
		"<Code>{`\n# Other\n`}</Code>",
		"{% highlight sh %}\n# Other\n{% endhighlight %}",
		"{%- comment -%}\n# Other\n{%- endcomment -%}",
		"{{< highlight sh >}}\n# Other\n{{< /highlight >}}",
		"%%\n# Other\n%%",
		"$$\na\n=\nb\n$$",
		"$$a = b$$",
		"Let $$\na = b\n$$\n",
		"$$ is a moderate price.\n",
	} {
		titles[before+"\n# Pumps"] = "Pumps"
	}
	expectTitles(t, titles, ".md", ".mdx")
}

func TestTitleOfMarkdownHasNoMarkup(t *testing.T) {
	t.Parallel()
	titles := map[string]string{
		"# Nuts &amp; bolts \\* 2<br>M8": "Nuts & bolts * 2 M8",
		"# `__init__` and `List<T>`":     "__init__ and List<T>",
		"# `[[a]]` or `{#b}`":            "[[a]] or {#b}",
		"# [Seals][s]\n\n[s]: seals.md":  "Seals",
	}
	for _, plain := range []string{
		"max_id_len", "GET /users/{id}", "a == b == c", "std::io::Read", "[Draft] 2 * 3", "Größe: 10:30:00",
		"Vec<T>", "Option<Box<U>>", "Result<T, E>", "List<Object>", "import <file>",
	} {
		titles["# "+plain] = plain
	}
	for _, heading := range []string{
		"Seals {#seals}", `Seals \{#seals}`, "Seals { #seals .wide }", "Seals {: .no_toc}", "Seals {id=\"seals\"}",
		"Seals {/* #seals */}", "Seals {/*seals*/}", "Seals {% #seals %}", "Seals [#seals]", "Seals ^a1",
		"<a name=\"seals\"></a>Seals", "Seals[¶](#seals)", "Seals <!-- omit in toc -->", "Seals <Badge text=\"beta\" />",
		"**Seals**", "_Seals_", "~~Seals~~", "==Seals==", "`Seals` {#seals}", "[Seals](a_(b).md)", "[[Seals]]", "[[parts|Seals]]",
		"Seals [![build](a.svg)](b)", "Seals[^1]", ":material-seal: Seals", "Seals {{< badge >}}",
		"<Mark>Seals</Mark>", "Seals <Badge/>", "<center>Seals", "Se<wbr>als",
	} {
		titles["# "+heading] = "Seals"
	}
	expectTitles(t, titles, ".md", ".mdx")
}

func TestTitleOfRST(t *testing.T) {
	t.Parallel()
	titles := map[string]string{
		"Pumps\n=====\n\nOther\n=====":                                       "Pumps",
		"*********\n  Pumps\n*********\n":                                    "Pumps",
		"---\nFAQ\n---\n":                                                    "FAQ",
		":orphan:\n\nText\n\n----\n\nPumps  \n~~~~ \n":                       "Pumps",
		".. _pumps:\nPumps\n-----":                                           "Pumps",
		"..\n  Other\n  =====\n\nCode::\n\n  Other\n  =====\n\nPumps\n^^^^^": "Pumps",
		"|logo| |name| |version|\n====\n\n.. |logo| image:: a.png\n.. |name| replace:: *Pumps*": "Pumps version",
		"# Other\n": name,
		strings.Repeat("**a \\x ", 8000) + "\n====": name,
		"Other\n::\n":               name,
		"Two\nlines\n=====\n":       name,
		"=== ===\na   b\n=== ===\n": name,
	}
	for heading, want := range map[string]string{
		"``*args`` and **all** *pumps*":                       "*args and all pumps",
		":mod:`plant.pumps` -- :py:class:`~a.Pump`":           "plant.pumps -- Pump",
		"`Pumps <https://example.com>`_ and :ref:`seals <s>`": "Pumps and seals",
		"Pumps_ [#]_ \\*":                                     "Pumps *",
		"__init__, max_id and 2 * 3 * 4 | a | b":              "__init__, max_id and 2 * 3 * 4 | a | b",
	} {
		titles[heading+"\n====="] = want
	}
	expectTitles(t, titles, ".rst", ".RST")
}

func TestTitleOfPlainText(t *testing.T) {
	t.Parallel()
	expectTitles(t, map[string]string{
		"# a remark\nnumpy==2.0\n":            name,
		"########\n# a remark\n########\n":    name,
		"# a remark\n########\n":              name,
		"Text\n\nTotal\n-----\n":              name,
		"\nPumps\n=====\n":                    "Pumps",
		".. _pumps:\n\n=====\nPumps\n=====\n": "Pumps",
	}, ".txt")
}
