package commands

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/fsm/search"
)

// Completion prints the tab-completion script for a shell.
type Completion struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help returns the long text of --help.
func (*Completion) Help() string {
	return "Load it in the startup file of your shell. Examples:\n\n" +
		"  source <(kissvdb completion bash)\n" +
		"  kissvdb completion fish | source"
}

// completionScripts holds the completion script for each shell. The scripts get their candidates from
// "kissvdb __complete", and fall back to file names if there are none.
var completionScripts = map[string]string{
	"bash": `_kissvdb() {
    local IFS=$'\n'
    COMPREPLY=($(kissvdb __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
complete -o default -F _kissvdb kissvdb
`,
	"zsh": `#compdef kissvdb
_kissvdb() {
    local -a found
    found=(${(f)"$(kissvdb __complete "${(@)words[2,CURRENT]}" 2>/dev/null)"})
    if (( $#found )); then compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _kissvdb ]]; then _kissvdb; else compdef _kissvdb kissvdb; fi
`,
	"fish": `function __kissvdb
    set -l -- words (commandline -opc) (commandline -ct)
    set -l -- found (kissvdb __complete $words[2..] 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path (commandline -ct)
    end
end
complete -c kissvdb -f -a '(__kissvdb)'
`,
}

// Run prints the completion script for the chosen shell.
func (c *Completion) Run(_ context.Context, p *Program) error {
	_, err := fmt.Fprint(p.Stdout, completionScripts[c.Shell])
	return err
}

// Complete is the hidden command that the completion scripts call.
type Complete struct {
	Words []string `arg:"" optional:"" passthrough:""`
}

// completionTimeout limits how long tab completion waits for the cluster to list its collections or tables.
const completionTimeout = 2 * time.Second

// Run prints the completions of the last word, one per line.
func (c *Complete) Run(ctx context.Context, p *Program) error {
	if len(c.Words) == 0 {
		return nil
	}
	parser, err := newParser(&commandLine{}, nil, io.Discard, func(int) {})
	if err != nil {
		return err
	}
	line, last := scanLine(parser.Model.Node, c.Words[:len(c.Words)-1]), c.Words[len(c.Words)-1]
	all := line.completions(last)
	if models, qualified := line.models(last); models != nil {
		ctx, cancel := context.WithTimeout(ctx, completionTimeout)
		defer cancel()
		all = append(all, line.collections(ctx, p.env(), models, qualified)...)
	}
	for _, completion := range all {
		if strings.HasPrefix(completion, last) {
			fmt.Fprintln(p.Stdout, completion)
		}
	}
	return nil
}

// A partialLine describes the part of a command line that precedes the word being completed.
type partialLine struct {
	command    *kong.Node
	arguments  int        // the number of positional arguments so far
	needsValue *kong.Flag // the flag whose value is the next word, or nil
	connection []string   // the flags that select a cluster
}

// splitWord matches where bash splits a word for completion, as in --endpoints=db1:9917.
var splitWord = regexp.MustCompile("\x00([:=]+)(?:\x00|$)")

func scanLine(root *kong.Node, words []string) *partialLine {
	line := &partialLine{command: root}
	joined := strings.TrimSuffix(splitWord.ReplaceAllString(strings.Join(words, "\x00"), "$1"), "=")
	for _, word := range strings.FieldsFunc(joined, func(r rune) bool { return r == 0 }) {
		flag, value := line.needsValue, word
		line.needsValue = nil
		switch child := findCommand(line.command, word); {
		case flag != nil:
		case strings.HasPrefix(word, "--") && strings.Contains(word, "="):
			word, value, _ = strings.Cut(word, "=")
			flag = findFlag(line.command, word)
		case strings.HasPrefix(word, "-"):
			line.needsValue = findFlag(line.command, word)
		case child == nil:
			line.arguments++
		// "help" is skipped, so that the words after it are completed as commands.
		case word != "help":
			line.command = child
		}
		if flag != nil && flag.Group != nil && (flag.Group.Key == connectionGroup || flag.Group.Key == localGroup) {
			line.connection = append(line.connection, "--"+flag.Name+"="+value)
		}
	}
	return line
}

// completions returns the candidates for last, the word being completed. These are the possible values if a
// flag needs a value, the flags if last begins with a dash, and otherwise the subcommands and the fixed
// choices for arguments.
func (l *partialLine) completions(last string) (all []string) {
	if l.needsValue != nil {
		return choices(l.needsValue)
	}
	if strings.HasPrefix(last, "-") {
		for _, flag := range cmp.Or(l.command.DefaultCmd, l.command).Flags {
			all = append(all, "--"+flag.Name)
		}
		return all
	}
	for _, child := range l.command.Children {
		if !child.Hidden {
			all = append(all, child.Name)
		}
	}
	for _, argument := range l.command.Positional {
		all = append(all, argument.EnumSlice()...)
	}
	return all
}

// models returns the data models ("doc", "vector" or "sql") whose collection names are valid as the next
// word. qualified reports whether the names need the model as a prefix, as in doc/books.
func (l *partialLine) models(last string) (models []string, qualified bool) {
	next := ""
	if l.needsValue != nil {
		next = l.needsValue.Name
	} else if l.arguments < len(l.command.Positional) && !strings.HasPrefix(last, "-") {
		next = l.command.Positional[l.arguments].Name
	}
	switch group, verb, _ := strings.Cut(l.command.Path(), " "); {
	case group == "export" && next == "from", group == "import" && next == "into":
		return []string{"doc", "vector", "sql"}, true
	case group == "watch" && next == "tables":
		return []string{"sql"}, false
	case next != "collection" || verb == "create":
	case group == "embed":
		return []string{"doc"}, false
	case group == "doc", group == "vector":
		return []string{group}, false
	case group == "vacuum":
		return []string{"vector"}, false
	case group == "watch":
		return []string{"doc", "vector"}, false
	}
	return nil, false
}

// collections fetches the collection names of the given models from the cluster that the command line
// selects. It ignores errors, and omits names with characters that a shell might interpret.
func (l *partialLine) collections(
	ctx context.Context, env settings.Environment, models []string, qualified bool,
) (all []string) {
	cluster, err := parseCluster(l.connection, env)
	if err != nil {
		return nil
	}
	node, err := cluster.newClient(-1)
	if err != nil {
		return nil
	}
	defer node.Close()
	for _, model := range models {
		for _, name := range collectionNames(ctx, node.Local(), model) {
			if strings.ContainsFunc(name, func(r rune) bool { return !settings.IsNameByte(r) && !unicode.IsLetter(r) }) {
				continue
			}
			if qualified {
				name = model + "/" + name
			}
			all = append(all, name)
		}
	}
	return all
}

// collectionNames returns the names of the collections or tables of the given data model. It ignores
// errors.
func collectionNames(ctx context.Context, node *client.Client, model string) (names []string) {
	switch model {
	case "doc":
		all, _ := node.DocumentCollections(ctx)
		for _, c := range all {
			names = append(names, c.Name)
		}
	case "vector":
		all, _ := node.Collections(ctx)
		for _, c := range all {
			names = append(names, c.Name)
		}
	case "sql":
		for row, err := range node.QueryRows(ctx, listTables) {
			var name, kind string
			if err == nil && row.Scan(&name, &kind) == nil {
				names = append(names, name)
			}
		}
	}
	return names
}

// choices returns the possible values of flag, or nil if it has no fixed set of values.
func choices(flag *kong.Flag) []string {
	if flag.Enum != "" {
		return flag.EnumSlice()
	}
	if flag.Name == "language" {
		return append(search.Languages(), "none")
	}
	if strings.Contains(flag.PlaceHolder, "|") {
		return strings.Split(flag.PlaceHolder, "|")
	}
	return nil
}
