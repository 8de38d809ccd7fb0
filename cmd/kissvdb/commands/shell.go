package commands

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/peterh/liner"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A Prompt is an interactive line editor.
type Prompt interface {
	// Prompt reads a line. It returns io.EOF at the end of input, and liner.ErrPromptAborted
	// after Ctrl-C.
	Prompt(prompt string) (string, error)
	AppendHistory(item string)
	SetWordCompleter(f liner.WordCompleter)
	Close() error
}

const shellHelp = `.tables              list tables and views
.schema [TABLE]      print how tables were created
.mode ` + results.Formats + `
                     choose how results are printed
.read FILE           run the statements in a file, as one transaction
.quit                end, like exit or Ctrl-D

Anything else is SQL and ends with a semicolon. After BEGIN, the prompt is sql*> until
COMMIT or ROLLBACK. From its first write, a transaction holds up all other SQL writes,
for at most five minutes.`

var errQuit = errors.New("quit")

// shell runs the interactive SQL shell until the user quits.
func (s *Session) shell(ctx context.Context) (err error) {
	lines := s.Prompt()
	defer func() { err = errors.Join(err, lines.Close()) }()
	defer func() {
		if s.tx != nil {
			fmt.Fprintln(s.Stderr, "The open transaction is rolled back.")
			err = errors.Join(err, s.tx.Rollback(ctx))
		}
	}()
	lines.SetWordCompleter(func(line string, pos int) (before string, words []string, after string) {
		return s.completeSQL(ctx, line, pos)
	})
	fmt.Fprintln(s.Out.Out, "SQL ends with a semicolon. .help lists commands, and exit ends.")
	// Normally the shell ends when ctx is canceled. But a Ctrl-C that is only meant to interrupt a
	// statement cancels ctx too, so after such an interrupt the loop no longer checks ctx.
	for interrupted := false; interrupted || ctx.Err() == nil; {
		prompt := "sql> "
		if s.tx != nil {
			prompt = "sql*> "
		}
		text, err := readStatement(prompt, lines.Prompt, syntax.Complete)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if errors.Is(err, liner.ErrPromptAborted) {
			continue
		}
		if err != nil {
			return err
		}
		addHistory(lines, text)
		running, end := s.Interruptible(ctx)
		err = s.runTyped(running, text)
		canceled := running.Err() != nil
		interrupted = interrupted || canceled
		end()
		switch {
		case errors.Is(err, errQuit):
			return nil
		case canceled && errors.Is(err, client.ErrUnknownOutcome):
			fmt.Fprintln(s.Stderr, "\nThe statement may still take effect.")
		case canceled && errors.Is(err, context.Canceled):
			// Start a new line after the ^C that the terminal has echoed.
			fmt.Fprintln(s.Stderr)
		case err != nil:
			fmt.Fprintln(s.Stderr, results.Printable(explain(err)))
		}
		if s.tx != nil && errors.Is(err, client.ErrTransactionEnded) {
			fmt.Fprintln(s.Stderr, "Type ROLLBACK; to go on.")
		}
	}
	return nil
}

// dotCommands matches shell commands such as .tables in a script.
var dotCommands = regexp.MustCompile(`(?m)^\s*\.[a-z]+\b`)

// runLines runs a script that contains shell commands, one statement at a time. It stops
// at the first error.
func (s *Session) runLines(ctx context.Context, script string) error {
	lines := strings.Split(script+"\n;", "\n") // the last statement may lack its semicolon
	next := func(string) (string, error) {
		if len(lines) == 0 {
			return "", io.EOF
		}
		line := lines[0]
		lines = lines[1:]
		return line, nil
	}
	for len(lines) > 0 {
		text, err := readStatement("", next, isComplete)
		if err != nil {
			return usage.Invalid("<statement>", "ends inside a text, a comment or a transaction; that part was not run")
		}
		if err := s.runLine(ctx, text); errors.Is(err, errQuit) {
			break
		} else if err != nil {
			return err
		}
	}
	return nil
}

// runLine runs a shell command or SQL, as returned by readStatement.
func (s *Session) runLine(ctx context.Context, text string) error {
	if command := strings.TrimSpace(text); strings.HasPrefix(command, ".") {
		return s.dotCommand(ctx, command)
	}
	return s.runConnected(ctx, text)
}

// bareCommand matches exit, quit, help and \q, which other SQL shells accept without a leading dot.
var bareCommand = regexp.MustCompile(`(?i)^[ \t]*(exit|quit|help|\\q)[; \t\r]*$`)

// readStatement reads lines until they form a shell command or complete statements.
func readStatement(
	prompt string, next func(prompt string) (string, error), complete func(string) bool,
) (string, error) {
	text := ""
	for {
		line, err := next(prompt)
		if err != nil {
			return "", err
		}
		text += line
		switch {
		case strings.TrimSpace(text) == "":
			text = ""
			continue
		case bareCommand.MatchString(text):
			return "." + strings.ToLower(strings.Trim(text, "\\; \t\r")), nil
		case strings.HasPrefix(strings.TrimSpace(text), "."), complete(text):
			return text, nil
		}
		text, prompt = text+"\n", "...> "
	}
}

// addHistory adds a statement to the history as a single line. If the statement contains "--", its line
// breaks are kept, because they might end an SQL comment.
func addHistory(lines Prompt, text string) {
	if !strings.Contains(text, "--") {
		text = strings.ReplaceAll(text, "\n", " ")
	}
	for line := range strings.Lines(text) {
		lines.AppendHistory(strings.TrimSuffix(line, "\n"))
	}
}

// completeSQL returns the table and column names that complete the word at pos.
func (s *Session) completeSQL(ctx context.Context, line string, pos int) (before string, names []string, after string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), completionTimeout)
	defer cancel()
	runes := []rune(line)
	before, after = string(runes[:pos]), string(runes[pos:])
	word := before[strings.LastIndexAny(before, " \t(),.=<>\"'`")+1:]
	const query = "WITH t AS MATERIALIZED (SELECT name FROM sqlite_schema" +
		" WHERE type IN ('table', 'view')" + userTablesOnly + ")" +
		" SELECT name FROM (SELECT name FROM t UNION SELECT c.name FROM t, pragma_table_info(t.name) c)" +
		" WHERE lower(substr(name, 1, length(?1))) = lower(?1) ORDER BY name"
	for row, err := range s.QueryRows(ctx, query, word) {
		if err != nil {
			break // offer no completions
		}
		names = append(names, cell(row.Values[0]))
	}
	return strings.TrimSuffix(before, word), names, after
}

// isComplete reports whether text ends with a complete statement, outside a transaction.
func isComplete(text string) bool {
	if !syntax.Complete(text) {
		return false
	}
	statements, err := splitScript(text)
	var c connection
	for _, statement := range statements {
		c = c.after(statement)
	}
	return err != nil || !c.inTransaction()
}

// hasVerb reports whether a statement starts with one of verbs.
func hasVerb(statement string, verbs ...string) bool {
	return slices.Contains(verbs, syntax.FirstWord(statement))
}

// dotCommand runs a command of the shell.
func (s *Session) dotCommand(ctx context.Context, command string) error {
	name, argument, _ := strings.Cut(strings.TrimSuffix(command, ";"), " ")
	argument = strings.TrimSpace(argument)
	switch name {
	case ".help":
		return s.Out.Text(shellHelp)
	case ".quit", ".exit", ".q":
		return errQuit
	case ".tables":
		return s.querySQL(ctx, listTables, nil)
	case ".schema":
		return s.schema(ctx, argument)
	case ".mode":
		format, err := results.ParseFormat(argument)
		if err != nil {
			return usage.Invalid(name, err.Error())
		}
		s.Out.Format = format
		return nil
	case ".read":
		if argument == "" {
			return usage.Invalid(name, "needs the name of a file")
		}
		script, err := os.ReadFile(filepath.Clean(argument))
		if err != nil {
			return err
		}
		return s.runConnected(ctx, string(script))
	}
	return usage.Invalid(name, "is not known; .help lists the commands")
}

// userTablesOnly is a condition that excludes the internal tables of SQLite and KissVDB.
const userTablesOnly = " AND tbl_name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND tbl_name <> '_kissvdb'"

// listTables is a query for the names and types of the user's tables and views.
const listTables = "SELECT name, type FROM sqlite_schema WHERE type IN ('table', 'view')" +
	userTablesOnly + " ORDER BY name"

// schema prints the CREATE statements of a table, or of all tables if table is empty.
func (s *Session) schema(ctx context.Context, table string) error {
	const query = "SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL AND (?1 = '' OR lower(tbl_name) = lower(?1))" +
		userTablesOnly + " ORDER BY tbl_name, type DESC, name"
	for row, err := range s.sql().QueryRows(ctx, query, table) {
		if err != nil {
			return err
		}
		if err := s.Out.Text(cell(row.Values[0]) + ";"); err != nil {
			return err
		}
	}
	return nil
}
