package settings

import (
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// gatedCollections names the setting as it appears in error messages.
const gatedCollections = "GATED_COLLECTIONS (--gated-collections)"

func (s *Settings) checkGates() error {
	if _, err := s.questions(); err != nil {
		return err
	}
	for _, name := range s.Collections() {
		switch {
		case !record.CollectionName(name):
			return usage.Invalidf(gatedCollections, "%q is not the exact name of a collection, such as help", name)
		case strings.HasPrefix(name, access.ReservedPrefix):
			return usage.Invalidf(gatedCollections, "%q is reserved for the nodes", name)
		}
	}
	if len(s.Collections()) == 0 {
		return nil
	}
	return s.checkKeyAndSQL(gatedCollections)
}

// Collections returns the names of the gated collections.
func (g *Gates) Collections() []string {
	return strings.Fields(strings.ReplaceAll(g.GatedCollections, ",", " "))
}

// Questions returns the value of PUBLIC_QUESTIONS. The settings must have passed AfterApply.
func (g *Gates) Questions() float64 {
	rate, _ := g.questions()
	return rate
}

func (g *Gates) questions() (float64, error) {
	rate, err := strconv.ParseFloat(cmp.Or(g.PublicQuestions, "1"), 64)
	if err != nil || rate < 0 || math.IsNaN(rate) || math.IsInf(rate, 0) {
		return 0, usage.Invalidf("PUBLIC_QUESTIONS (--public-questions)",
			"%q is not a number of questions per second, such as 0, 0.5 or 10", g.PublicQuestions)
	}
	return rate, nil
}

// Variables returns the settings as environment variables, in the form NAME=value.
func (g *Gates) Variables() []string {
	return []string{"GATED_COLLECTIONS=" + g.GatedCollections, "PUBLIC_QUESTIONS=" + g.PublicQuestions}
}
