package sqlite

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

type object = map[string]any

// These values stand for the rule of a user to whom the gate gives no filter.
const (
	noRule       = "closed"
	mistakenRule = "mistaken"
)

const (
	// The embedding follows the documents at its own pace, so an article keeps its team and its body. The answer to a
	// question then depends on the steps alone. Notes have no body, and change freely.
	articles = 6
	notes    = 4
)

var (
	gateUsers = []string{"ann", "bob", "cat", visitor}
	teams     = []string{"red", "green", "blue"}
	// Some of these words differ by one typo, so that a correction depends on the documents that a user may read.
	gateWords = []string{"pump", "pump pump", "valve", "leaks", "quince", "quincy"}
)

// A gateText is a text of the query may_read. In sql, USER stands for the reader.
type gateText struct {
	sql string
	// rule returns the filter of a user whose teams are given as a JSON array, which is "null" if there is none.
	rule func(teams string) string
}

// ifMember returns a gateText.rule that admits users who have a team. In filter, TEAMS stands for the teams.
func ifMember(filter string) func(string) string {
	return func(teams string) string {
		if teams == "null" {
			return noRule
		}
		return strings.ReplaceAll(filter, "TEAMS", teams)
	}
}

const (
	ownTeams     = `json_object('team', json_object('$in', json_group_array(team)))`
	membersRows  = ` AS filter FROM members WHERE user = USER AND :resource = 'doc/help' HAVING count(*)`
	ownTeamsRule = `{"team":{"$in":TEAMS}}`
	idRule       = `{"$id":{"$in":["article0","note1"]}}`
	// slowly makes a gate take long enough for writes to arrive while it runs.
	slowly = ` AND (SELECT sum(value) FROM generate_series(1, 30000))`
)

var gateTexts = []gateText{
	{"SELECT " + ownTeams + membersRows, ifMember(ownTeamsRule)},
	{"SELECT " + ownTeams + membersRows + slowly, ifMember(ownTeamsRule)},
	{"SELECT json_object('$not', " + ownTeams + ")" + membersRows + slowly, ifMember(`{"$not":` + ownTeamsRule + `}`)},
	{"SELECT count(*) > 0 AS filter FROM members WHERE user = USER", ifMember("{}")},
	{"SELECT DISTINCT '" + idRule + "' AS filter FROM members WHERE user = USER", ifMember(idRule)},
	{"SELECT json_object('team', NULL) AS filter", func(string) string { return mistakenRule }},
	{"", func(string) string { return noRule }}, // The sets have no gate.
}

// A gateStep is one transaction.
type gateStep struct {
	operations []object
	rules      map[string]string // what the gate gives each user afterwards
}

func choose[T any](rng *rand.Rand, options ...T) T { return options[rng.IntN(len(options))] }

// generateGateSteps returns n steps. The first writes all articles. Each step changes a membership together with
// documents, so that a gate and a read at different offsets contradict each other.
func generateGateSteps(rng *rand.Rand, n int) (steps []*gateStep) {
	memberships := map[string][]string{}
	var text gateText
	for i := range n {
		s := &gateStep{rules: map[string]string{}}
		if i%5 == 0 {
			text = choose(rng, gateTexts...)
			s.storeGate(text.sql)
		}
		user := choose(rng, gateUsers...)
		memberships[user] = s.toggleMembership(user, memberships[user], choose(rng, teams...))
		for article := range articles {
			if i == 0 || rng.IntN(2) == 0 {
				body := fmt.Sprintf("The %s of machine %d.", gateWords[article], article)
				s.put(fmt.Sprint("article", article), object{"team": teams[article%len(teams)], "body": body, "step": i})
			}
		}
		s.changeNote(rng, i)
		for _, user := range gateUsers {
			list, _ := json.Marshal(memberships[user])
			s.rules[user] = text.rule(string(list))
		}
		steps = append(steps, s)
	}
	return steps
}

func (s *gateStep) exec(sql string, params ...any) {
	s.operations = append(s.operations, object{"op": "sql.exec", "sql": sql, "params": params})
}

func (s *gateStep) put(id string, doc object) {
	s.operations = append(s.operations, object{"op": "doc.put", "collection": "help", "id": id, "doc": doc})
}

// storeGate replaces the gates of both sets, or removes them if sql is empty.
func (s *gateStep) storeGate(sql string) {
	s.exec("DELETE FROM kissvdb_statements")
	if sql != "" {
		s.exec("INSERT INTO kissvdb_statements VALUES ('app', 'may_read', ?), ('site', 'may_read', ?)",
			strings.ReplaceAll(sql, "USER", ":_sub"), strings.ReplaceAll(sql, "USER", "'"+visitor+"'"))
	}
}

// toggleMembership lets a user, whose teams are given, join or leave a team. It returns the new teams, or nil for none.
func (s *gateStep) toggleMembership(user string, current []string, team string) (next []string) {
	if !slices.Contains(current, team) {
		s.exec("INSERT INTO members VALUES (?, ?)", user, team)
		return append(current, team)
	}
	s.exec("DELETE FROM members WHERE user = ? AND team = ?", user, team)
	for _, other := range current {
		if other != team {
			next = append(next, other)
		}
	}
	return next
}

// changeNote deletes a note, or writes it for a random team.
func (s *gateStep) changeNote(rng *rand.Rand, step int) {
	id := fmt.Sprint("note", rng.IntN(notes))
	if rng.IntN(4) == 0 {
		s.operations = append(s.operations, object{"op": "doc.delete", "collection": "help", "id": id})
		return
	}
	s.put(id, object{"team": choose(rng, teams...), "title": choose(rng, gateWords...) + " " + choose(rng, gateWords...), "step": step})
}
