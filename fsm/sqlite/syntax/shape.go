package syntax

// Shape passes the tokens of sql to visit, except for literals, parameters and commas. It returns the number of
// literals and parameters. Statements that differ only in their values, comments or spacing have the same shape.
func Shape(sql string, visit func(token string)) (values int) {
	l := lexer{text: sql}
	for {
		switch kind, token := l.next(); {
		case kind == tokenEnd:
			return values
		case kind == tokenText, kind == tokenParam, token[0] >= '0' && token[0] <= '9':
			values++
		case token != ",":
			visit(token)
		}
	}
}
