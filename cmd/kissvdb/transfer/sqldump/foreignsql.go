package sqldump

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A foreignSystem is a database system whose scripts SQLite cannot run.
type foreignSystem struct {
	name string
	// dump matches the beginning of the system's dumps, which are refused without a try.
	dump *regexp.Regexp
	// marks matches the skeleton of a script. SQLite accepts some of the marks, so they only explain a failure.
	marks *regexp.Regexp
}

var foreignSystems = []foreignSystem{
	{
		name: "MySQL or MariaDB",
		dump: regexp.MustCompile(`(?ms)\A\s*(-- (MySQL|MariaDB|phpMyAdmin)|/\*M?!\d{5}).*(\) ENGINE=|^LOCK TABLES )`),
		marks: regexp.MustCompile(` auto_increment |\) engine = | on duplicate key |` +
			`; (lock tables|use|delimiter|insert ignore|set (names|foreign_key_checks|sql_mode)) `),
	},
	{
		name: "PostgreSQL",
		dump: regexp.MustCompile(`(?m)\A(\s|--.*|\\.*)*^SET [a-z_]+ = `),
		marks: regexp.MustCompile(`: ?:| \$\w*\$|[ "](public|pg_catalog)"? \. | (nextval|setval|gen_random_uuid|now) \(|` +
			`\w"? ((big|small)?serial|bytea|timestamptz|with(out)? time zone|as identity|owner to|using (btree|gin|gist)) |` +
			`; (\\|set|copy|comment on|alter table only|drop [^;]* cascade|create or replace function|` +
			`(create|alter|drop) (extension|sequence|type|domain|schema|function|database|role|materialized)) `),
	},
}

// refuseForeignDump returns an error if the script is a dump of another system.
func refuseForeignDump(src *formats.Input) error {
	// A read error can be ignored here, because it recurs when the script is read.
	head, _ := src.Text().Peek(formats.HeadBytes)
	for _, system := range foreignSystems {
		if system.dump.Match(head) {
			return fmt.Errorf("the file is a dump of %s, whose SQL dialect SQLite cannot run: %s", system.name, formats.ExportTables)
		}
	}
	return nil
}

// notUnderstood matches the errors that another SQL dialect causes.
var notUnderstood = regexp.MustCompile(`syntax error|unrecognized token|unknown database|no such function|` +
	`no such table: \w+\.|does not end|no matching BEGIN|parameter`)

// explainForeignSQL adds advice to the error of a script that seems to be written for another system.
func explainForeignSQL(src *formats.Input, err error) error {
	if err == nil || !notUnderstood.MatchString(err.Error()) {
		return err
	}
	head, _ := io.ReadAll(io.LimitReader(src.Text(), MaxScript)) // The text before a read error is enough.
	words := skeleton(string(head))
	for _, system := range foreignSystems {
		if system.marks.MatchString(words) {
			return fmt.Errorf("%w; the script seems to be written for %s, whose SQL dialect SQLite cannot run: %s",
				err, system.name, formats.ExportTables)
		}
	}
	return err
}

// skeleton returns a semicolon and the tokens of a script, each in lower case and followed by a space. It leaves out
// comments and string literals.
func skeleton(script string) string {
	var words strings.Builder
	words.WriteString("; ")
	for token := range syntax.Tokens(script) {
		if token[0] != '\'' {
			words.WriteString(syntax.FoldName(token) + " ")
		}
	}
	return words.String()
}
