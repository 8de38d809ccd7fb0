package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// TestForeignScripts checks that a script for another system fails with advice, however it begins, and that other
// scripts get none.
func TestForeignScripts(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	for system, scripts := range map[string][]string{
		"PostgreSQL": {
			"CREATE TABLE public.t (a int);",
			`INSERT INTO "public"."t" VALUES (1);`,
			"BEGIN; set search_path to shop; COMMIT;",
			"/* Shop */ DROP DATABASE IF EXISTS shop;",
			"\\c shop\nCREATE TABLE t (a int);",
			"DROP TABLE IF EXISTS t CASCADE;",
			"CREATE EXTENSION pgcrypto;",
			"CREATE TYPE mood AS ENUM ('a');",
			"CREATE TABLE t (id SERIAL, at timestamp DEFAULT now());",
			"CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY);",
			"CREATE TABLE t (a text); INSERT INTO t VALUES ('a'::text);",
			"CREATE TABLE t (a text);\nCOPY t (a) FROM stdin;\nit's\n\\.\n",
			"DO $$ BEGIN PERFORM 1; END $$;",
		},
		"MySQL": {"CREATE TABLE t (a int) ENGINE=InnoDB;", "CREATE DATABASE shop; USE shop;", "SET NAMES utf8;"},
		"": {
			"CREATE TABLE t (serial DEFAULT 'public.a::b'); /* ; SET a */ INSRT INTO t VALUES (1);",
			"CREATE TABLE t (id SERIAL UNIQUE); INSERT INTO t VALUES (1), (1);",
		},
	} {
		for _, script := range scripts {
			_, report := importText(t, c, "sql", "a.sql", script, Import{})
			if !mentions(report, "error: ") || strings.Contains(report, "written for "+system) != (system != "") {
				t.Errorf("%s: %s, want advice for %q", script, report, system)
			}
		}
	}
}

// TestOtherDelimiter checks the warning about a file that does not have the delimiter of its dialect or its name.
func TestOtherDelimiter(t *testing.T) {
	t.Parallel()
	c := startSQL(t)
	postgres := Import{Options: formats.Options{Dialect: formats.DialectPostgres}}
	for i, tt := range []struct {
		name, text, want string
		im               Import
	}{
		{"a.csv", "id\tname\n1\tAnn\n", "--delimiter tab", postgres},
		{"a.csv", "id;name\n1;Ann\n", "--delimiter ';'", postgres},
		{"a.csv", "\"id\"|\"name\"\n1|Ann\n", "--delimiter '|'", postgres},
		{"a.csv", "id;last, first;age\n1;Lee, Ann;7\n", "--delimiter ';'", postgres},
		{"a.tsv", "id,name\n1,Ann\n", "--delimiter ','", postgres},
		{"a.tsv", "id;name\n1;Ann\n", "--delimiter ';'", Import{}},
		{"a.csv", "1,Ann\n", "--delimiter ','", Import{Options: formats.Options{Dialect: formats.DialectMySQL, Columns: "id,name"}}},
		{"a.csv", "tags\na;b\n", "", postgres},
		{"a.csv", "name,a|b\nAnn,x\n", "", postgres},
		{"a.csv", "\"a;b\"\nx\n", "", postgres},
	} {
		_, report := importText(t, c, fmt.Sprint("sql/t", i), tt.name, tt.text, tt.im)
		if !strings.Contains(report, tt.want) || tt.want == "" && strings.Contains(report, "--delimiter") {
			t.Errorf("%q: %s, want %q", tt.text, report, tt.want)
		}
	}
}
