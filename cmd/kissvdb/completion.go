package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/fsm/search"
)

// completionCommand prints a script for a shell.
type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help returns the long text of --help.
func (*completionCommand) Help() string {
	return "Load it in the startup file of your shell. Examples:\n\n  source <(kissvdb completion bash)\n  kissvdb completion fish | source"
}

// completionScripts let each shell ask the program. If it has no completion, files are
// completed.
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

// Run implements run.
func (c *completionCommand) Run(_ context.Context, p *Program) error {
	_, err := fmt.Fprint(p.Stdout, completionScripts[c.Shell])
	return err
}

// completeCommand prints completions for the last word, one in each line.
type completeCommand struct {
	Words []string `arg:"" optional:"" passthrough:""`
}

// Run implements run.
func (c *completeCommand) Run(_ context.Context, p *Program) error {
	if len(c.Words) == 0 {
		return nil
	}
	parser, err := newParser(&commandLine{}, nil, io.Discard, func(int) {})
	if err != nil {
		return err
	}
	before, last := c.Words[:len(c.Words)-1], c.Words[len(c.Words)-1]
	for _, completion := range completions(parser.Model.Node, before, last) {
		if strings.HasPrefix(completion, last) {
			fmt.Fprintln(p.Stdout, completion)
		}
	}
	return nil
}

// completions returns what can follow some words: flags if it begins with a minus, the
// choices of a flag, or commands.
func completions(command *kong.Node, before []string, last string) (all []string) {
	var needsValue *kong.Flag // needs the next word
	for _, word := range before {
		if needsValue != nil {
			needsValue = nil
			continue
		}
		command = cmp.Or(findCommand(command, word), command)
		needsValue = findFlag(command, word)
	}
	if needsValue != nil {
		return choices(needsValue)
	}
	if strings.HasPrefix(last, "-") {
		if command.DefaultCmd != nil {
			command = command.DefaultCmd
		}
		for _, flag := range command.Flags {
			all = append(all, "--"+flag.Name)
		}
		return all
	}
	for _, child := range command.Children {
		if !child.Hidden {
			all = append(all, child.Name)
		}
	}
	for _, argument := range command.Positional {
		all = append(all, argument.EnumSlice()...)
	}
	return all
}

// findCommand returns the subcommand with a name, or nil.
func findCommand(parent *kong.Node, name string) *kong.Node {
	for _, child := range parent.Children {
		if child.Name == name {
			return child
		}
	}
	return nil
}

// findFlag returns the flag that a word names, if its value is the next word.
func findFlag(command *kong.Node, word string) *kong.Flag {
	for _, flag := range command.Flags {
		if !flag.IsBool() && (word == "--"+flag.Name || flag.Short != 0 && word == "-"+string(flag.Short)) {
			return flag
		}
	}
	return nil
}

// choices returns the possible values of a flag, if they are few.
func choices(flag *kong.Flag) []string {
	if flag.Enum != "" {
		return flag.EnumSlice()
	}
	if flag.Name == "language" {
		return search.Languages()
	}
	if strings.Contains(flag.PlaceHolder, "|") {
		return strings.Split(flag.PlaceHolder, "|")
	}
	return nil
}
