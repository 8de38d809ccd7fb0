package commands

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/search"
)

// normalize rewrites the arguments that the parser would misread, and refuses an unknown command.
func normalize(root *kong.Node, args []string) ([]string, error) {
	command, depth := root, 0
	for ; depth < len(args) && expectsCommand(command, args[depth]); depth++ {
		child := findCommand(command, args[depth])
		switch {
		case child != nil:
			command = child
		// Treat "doc help find" like "doc find --help".
		case args[depth] == "help":
			return normalize(root, slices.Concat(args[:depth], args[depth+1:], []string{"--help"}))
		default:
			return nil, unknownCommand(command, args[depth])
		}
	}
	path, rest := args[:depth], attachValues(command, args[depth:])
	if name := command.FullPath(); name == "kissvdb doc search" || name == "kissvdb doc ask" {
		rest = separateQuestion(command, rest)
	}
	return slices.Concat(path, rest), nil
}

// expectsCommand reports whether the given word, which follows the parent command on the command line, must
// be the name of a subcommand. Otherwise the word is a flag or a positional argument.
func expectsCommand(parent *kong.Node, word string) bool {
	if parent.DefaultCmd != nil && len(parent.DefaultCmd.Positional) > 0 {
		return findCommand(parent, word) != nil
	}
	return len(parent.Children) > 0 && !strings.HasPrefix(word, "-")
}

// synonyms maps command names that are common in other programs to the equivalent kissvdb commands.
var synonyms = map[string]string{
	"set": "put", "delete": "del", "rm": "del", "drop": "del", "ls": "list", "keys": "list",
}

// unknownCommand returns the error for a word that is not a subcommand of parent. The error suggests the
// subcommands of parent, at any depth, whose names are most similar to word.
func unknownCommand(parent *kong.Node, word string) error {
	var nearest []string
	// Suggest the commands with the smallest distance from the word. Each typo adds 2 to the distance, and a
	// command that is not a direct subcommand of parent gets 1 more. The variable below holds the smallest
	// distance so far. Its initial value allows one typo in a word of fewer than five bytes, and two typos in
	// a longer word.
	least := 2 * (1 + min(len(word)/5, 1))
	for _, command := range slices.Concat(parent.Children, parent.Leaves(true)) {
		distance := 2 * search.Distance(strings.ToLower(word), command.Name)
		if synonyms[word] == command.Name ||
			len(word) > 2 && strings.HasPrefix(command.Name, word) ||
			len(command.Name) > 2 && strings.HasPrefix(word, command.Name) {
			distance = 0
		}
		if command.Parent != parent {
			distance++
		}
		if distance < least {
			least, nearest = distance, nil
		}
		name := fmt.Sprintf("%q", command.Path())
		if distance == least && !command.Hidden && !slices.Contains(nearest, name) {
			nearest = append(nearest, name)
		}
	}
	reason := "unknown command " + settings.Quote(word)
	if nearest == nil {
		return &usage.Error{Reason: reason + "; see " + parent.FullPath() + " --help"}
	}
	return &usage.Error{Reason: reason + "; did you mean " + strings.Join(nearest, " or ") + "?"}
}

// attachValues rewrites "--sort -age" as "--sort=-age", because the parser would mistake "-age" for short
// flags. A value that is itself a flag of the command is not attached, so that the parser reports the
// missing value.
func attachValues(command *kong.Node, args []string) (attached []string) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return append(attached, args[i:]...)
		}
		if flag := findFlag(command, arg); flag != nil && i+1 < len(args) {
			value := args[i+1]
			hasOneDash := strings.HasPrefix(value, "-") && !strings.HasPrefix(value, "--")
			if hasOneDash && value != "-h" && findFlag(command, value) == nil {
				arg = "--" + flag.Name + "=" + value
				i++
			}
		}
		attached = append(attached, arg)
	}
	return attached
}

// searchFlag matches the flags of "doc search" and "doc ask": any long flag, and the short flags -h and -o.
var searchFlag = regexp.MustCompile(`^(--.+|-h|-o(` + results.Formats + `)?)$`)

// separateQuestion reorders the arguments of these commands so that the flags come first, then "--", then the
// positional arguments. Otherwise the parser would mistake a search term such as "-word" for short flags,
// and would refuse search terms that follow a flag.
func separateQuestion(command *kong.Node, args []string) []string {
	flags, words := []string{}, []string{"--"}
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			return slices.Concat(flags, words, args[i+1:])
		case !searchFlag.MatchString(arg):
			words = append(words, arg)
		case findFlag(command, arg) == nil:
			flags = append(flags, arg)
		case i+1 == len(args):
			return append(flags, arg) // the parser reports the missing value
		default:
			i++
			flags = append(flags, arg, args[i])
		}
	}
	return slices.Concat(flags, words)
}

// findCommand returns the subcommand of parent with the given name, or nil if there is none.
func findCommand(parent *kong.Node, name string) *kong.Node {
	for _, child := range parent.Children {
		if child.Name == name {
			return child
		}
	}
	return nil
}

// findFlag returns the flag of command that is spelled as word, such as "--output" or "-o". It returns nil
// if there is no such flag, or if the flag is boolean and so takes no value.
func findFlag(command *kong.Node, word string) *kong.Flag {
	for _, flag := range command.Flags {
		if !flag.IsBool() && (word == "--"+flag.Name || flag.Short != 0 && word == "-"+string(flag.Short)) {
			return flag
		}
	}
	return nil
}
