package deploy

import "testing"

func TestMistypedHeaders(t *testing.T) {
	db := start(t)
	db.run(notes)
	joined := func(comment string) files {
		return files{app: "-- name: add\nINSERT INTO notes (body) VALUES (:body);" + comment + "\nDELETE FROM notes"}
	}
	for _, comment := range []string{
		"\n-- Name clear", "\n-- naem: clear", "\n-- @name clear", "\n/* name: clear */", " -- name: clear", "\n-- nam: clear :exec",
		"\n-- names: clear", "\n-- name = clear", "\n-- naem clear", "\n/*\n @name clear\n @param a\n*/",
	} {
		db.refuse(joined(comment), `write "-- name: clear"`)
	}
	for _, comment := range []string{"\n-- note: slow", "\n-- name of the user", " -- name: the user's name", "\n-- same rows", "\n-- game: over"} {
		db.deploy(joined(comment))
		db.expectWarnings()
	}
	db.refuse(joined("\n-- Name clear"), "--allow app.sql")
	db.options.Allow = []string{"app.sql"}
	db.deploy(joined("\n-- Name clear"))
	db.options.Allow = nil
	db.deploy(nil)
	db.expectWarnings(`app.sql:3: write "-- name: clear"`)
}

func TestSubjectFromCaller(t *testing.T) {
	db := start(t)
	db.deploy(files{app: "-- name: a\nSELECT :_sub, :subject, ':sub'\n-- name: b\nSELECT :sub"})
	db.expectWarnings("app.sql:4: set app, statement b: the caller chooses the value of :sub")
}

func TestTextsThatNoVisitorCanCall(t *testing.T) {
	db := start(t)
	db.run("CREATE TABLE votes (voter)")
	const texts = "-- name: a\nSELECT :a_b, ':_sub'\n-- name: b\nSELECT :a, @_claim_email\n-- name: c\nDELETE FROM votes"
	options := dryRun
	options.PublicSet = "public"
	_, err := db.try(files{app: texts, "statements/public.sql": texts}, options)
	must(t, err)
	db.expectWarnings("public.sql:4: set public, statement b: no visitor can call this, because only a token sets @_claim_email",
		"public.sql:6: set public, statement c: no visitor can call this, because it writes")
}
