package deploy

import "testing"

func TestGateMistakes(t *testing.T) {
	db := start(t)
	db.run("CREATE TABLE members (user, team)")
	const teams = "SELECT json_object('team', json_object('$in', json_group_array(team))) AS filter FROM members WHERE user = :_sub"
	for sql, want := range map[string]string{
		teams + " AND :resource = 'doc/help' HAVING count(*)":                    "",
		"SELECT :resource = 'doc/help' AS filter;":                               "",
		"SELECT json(:_claim_rule) AS filter":                                    "",
		"SELECT team FROM members":                                               "one column named filter",
		"SELECT TRUE AS filter FROM members WHERE user = :user":                  "it has the parameter :user",
		"DELETE FROM members RETURNING TRUE AS filter":                           "it writes",
		"SELECT json_group_object('team', team) AS filter FROM members":          "null or {}",
		"SELECT json_object('owner', :_sub) AS filter":                           "",
		`SELECT '{"a":{"$inn":[1]}}' AS filter WHERE :resource IN ('doc/a')`:     "$inn",
		"SELECT TRUE AS filter UNION ALL SELECT FALSE WHERE :resource = 'doc/b'": "2 rows",
	} {
		db.deploy(files{app: "-- name: may_read\n" + sql})
		if want == "" {
			db.expectWarnings()
		} else {
			db.expectWarnings(want)
		}
	}
}
