package folder

import "testing"

func TestFindTitle(t *testing.T) {
	t.Parallel()
	const name = "a.md"
	for text, want := range map[string]string{
		"":                     name,
		"#hashtag\n#\n## ##\n": name,

		"---\ntitle: Pumps\n---\n# Other":                 "Pumps",
		"---\ntags: [\ntitle: 'It''s' # a remark\n...\n":  "It's",
		"---\ntitle: Pumps: a guide\n---":                 "Pumps: a guide",
		"---\ntitle: >-\n  Two\n  lines\nby: Ann\n---\n":  "Two lines",
		"---\nTitle: 1.50\n---\n":                         "1.50",
		"+++\ntitle = \"A \\\"pump\\\"\"\n+++\n":          `A "pump"`,
		"---\ntitle:\n# a remark\nby: Ann\n---\n# Pumps":  "Pumps",
		"---\nseo:\n  title: Other\nsubtitle: Other\n---": name,
		"---\n---\ntitle: Other\n\n---\n":                 name,
		"---\ntitle: Other\n\n# Pumps":                    "Pumps",

		"Intro\n\n  ## Pumps in C# ##\n# Other":      "Pumps in C#",
		"# C#":                                       "C#",
		"```sh\n# Other\n```\n# Pumps":               "Pumps",
		"````\n```\n# Other\n~~~~\n````\n# Pumps":    "Pumps",
		"~~~\nOther\n===\n":                          name,
		"- ```\n  # Other\n  ```\n# Pumps":           "Pumps",
		"```code``` in a line\n# Pumps":              "Pumps",
		"    # Other\n---\n<!--\n# Other\n-->\n# A":  "A",
		"<!-- a remark -->\nPumps\n=====\n\n# Other": "Pumps",
		"Two\nlines\n---\n":                          "Two lines",
		"=====\nPumps\n=====\n":                      "Pumps",
		"Text\n\n---\n- item\nmore\n---\n> Q\n===\n": name,
	} {
		if got := findTitle(text, name); got != want {
			t.Errorf("%q has the title %q, want %q", text, got, want)
		}
	}
}
