package syntax

import (
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// TrimVerticalTabs removes the vertical tabs that hide the first word of a statement in x, and the text before them.
//
// SQLite skips a vertical tab that follows other white space, but FirstWord stops there. Apply needs the first word to keep
// the nodes equal, and FirstWord cannot change for the records of released formats. Such a tab must therefore not reach
// the log.
func TrimVerticalTabs(x *record.SQLExec) {
	for _, s := range x.All {
		if endOfLeadingTabs(nocopy.String(s.SQL)) > 0 {
			x.Rewrite(false, withoutLeadingTabs)
			return
		}
	}
}

func withoutLeadingTabs(s record.SQLStatement) record.SQLStatement {
	s.SQL = s.SQL[endOfLeadingTabs(nocopy.String(s.SQL)):]
	return s
}

// endOfLeadingTabs returns the offset after the last vertical tab that SQLite skips before a statement, or 0.
func endOfLeadingTabs(sql string) (end int) {
	l := lexer{text: sql}
	for {
		_, token := l.next()
		switch at := l.at - len(token); {
		case token == "\v" && at > 0 && strings.ContainsRune(" \t\r\n\f\v", rune(sql[at-1])):
			end = l.at
		case token != ";":
			return end
		}
	}
}
