package election

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestScripts runs testdata/*.txt. A line that begins with => is the expected result of
// the lines before it; their meaning is explained at the top of each file.
func TestScripts(t *testing.T) {
	for name, run := range map[string]func(*testing.T, []string) string{
		"stand.txt": stand, "handover.txt": handOver, "backoff.txt": backoff, "silence.txt": silence,
		"cutoff.txt": cutOff,
	} {
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join("testdata", name))
			if err != nil {
				t.Fatal(err)
			}
			var lines []string
			cases := 0
			for i, line := range strings.Split(string(text), "\n") {
				line, _, _ = strings.Cut(line, "#")
				want, ends := strings.CutPrefix(strings.TrimSpace(line), "=> ")
				if !ends {
					if strings.TrimSpace(line) != "" {
						lines = append(lines, line)
					}
					continue
				}
				if got := run(t, lines); got != want {
					t.Errorf("%s:%d: %s, want %s", name, i+1, got, want)
				}
				lines = nil
				cases++
			}
			if cases == 0 || len(lines) > 0 {
				t.Errorf("%d cases, and %d lines after the last", cases, len(lines))
			}
		})
	}
}

// viewOf reads a line such as "n1 log 7@2 term 3 sees nobody".
func viewOf(t *testing.T, line string) (v Report, up bool) {
	t.Helper()
	words := strings.Fields(line)
	v = Report{View: View{ID: words[0], Confirmed: true, LastTerm: 1, Term: 1}, Voter: true}
	for i := 1; i < len(words); i++ {
		var err error
		switch words[i] {
		case "down":
			return Report{}, false
		case "log":
			i++
			_, err = fmt.Sscanf(words[i], "%d@%d", &v.LastIndex, &v.LastTerm)
		case "term":
			i++
			_, err = fmt.Sscan(words[i], &v.Term)
		case "sees": // The next word is "leader" or "nobody".
			i++
			v.Leaderless = words[i] == "nobody"
		case "leads":
			v.Leads = true
		case "stands":
			v.Standing, v.Leaderless = true, true
		case "unconfirmed":
			v.Confirmed = false
		case "stalled":
			v.Stalled = true
		case "applied":
			i++
			_, err = fmt.Sscan(words[i], &v.Applied)
		case "priority":
			i++
			_, err = fmt.Sscan(words[i], &v.Priority)
		case "misses":
			i++
			v.Misses = append(v.Misses, words[i])
		case "reaches":
			i++
			v.Backers = append(v.Backers, words[i])
		case "unfit":
			v.Unfit = true
		case "non-voter":
			v.Voter = false
		default:
			err = fmt.Errorf("what is %q", words[i])
		}
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	return v, true
}

// stand runs a case of stand.txt. It returns the order in which the nodes that see no leader would start an
// election.
func stand(t *testing.T, lines []string) string {
	var turns []string
	for i, line := range lines {
		mine, up := viewOf(t, line)
		if !up || !mine.Leaderless || !mine.Confirmed {
			continue
		}
		s := NewSurvey(len(lines), mine.Term)
		for j, other := range lines {
			if v, up := viewOf(t, other); i != j && up {
				s.Add(v.View)
			}
		}
		turn, term := s.Turn(mine.View)
		other, relays := s.Substitute(mine.View)
		switch {
		case !s.Agreed():
		case relays:
			turns = append(turns, fmt.Sprintf("%s sends its log to %s", mine.ID, other.ID))
		case turn == 0:
			turns = append([]string{fmt.Sprintf("%s stands above term %d", mine.ID, term)}, turns...)
		default:
			turns = append(turns, fmt.Sprintf("%s lets %d go first", mine.ID, turn))
		}
	}
	if len(turns) == 0 {
		return "nobody stands"
	}
	return strings.Join(turns, ", ")
}

// handOver runs a case of handover.txt, whose first line describes the leader. It returns the leader's
// possible successors, best first.
func handOver(t *testing.T, lines []string) string {
	choice := Choice{Accept: Lags}
	if flaw, ok := strings.CutPrefix(lines[len(lines)-1], "accept "); ok {
		choice.Accept = map[string]Flaw{"nothing": Flawless, "unfit": Unfit, "cuts": CutsOff}[flaw]
		lines = lines[:len(lines)-1]
	}
	return idsOf(successionOf(t, lines).Successors(choice))
}

// cutOff is like handOver, for a case of cutoff.txt.
func cutOff(t *testing.T, lines []string) string {
	return idsOf(successionOf(t, lines).BetterConnected())
}

func successionOf(t *testing.T, lines []string) Succession {
	leader, _ := viewOf(t, lines[0])
	s := Succession{Leader: leader.ID, Term: leader.Term, Voters: len(lines), Applied: leader.Applied}
	for _, line := range lines[1:] {
		v, up := viewOf(t, line)
		if up {
			s.Reports = append(s.Reports, v)
		}
		if up && !v.Voter {
			s.Voters--
		}
	}
	return s
}

func idsOf(successors []Report) string {
	names := []string{}
	for _, v := range successors {
		names = append(names, v.ID)
	}
	if len(names) == 0 {
		return "nobody"
	}
	return strings.Join(names, ", ")
}

// backoff runs a case of backoff.txt, and returns the times at which elections start.
func backoff(t *testing.T, lines []string) string {
	b := Backoff{Longest: time.Second}
	var started []string
	for _, line := range lines {
		var at int
		var what string
		var term uint64
		if _, err := fmt.Sscanf(line, "%d ms %s in term %d", &at, &what, &term); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		now := time.Time{}.Add(time.Hour + time.Duration(at)*time.Millisecond)
		if what == "leader" {
			b.Reset(term)
		} else if b.Due(now, term) {
			b.Started(now)
			started = append(started, fmt.Sprint(at))
		}
	}
	return strings.Join(started, ", ")
}

// silence runs a case of silence.txt, and returns the number of the check at which the follower finds its
// leader silent.
func silence(t *testing.T, lines []string) string {
	w := Watch{Messages: 40, Signs: 6}
	check, asking := 0, false
	for _, word := range strings.Fields(strings.Join(lines, " ")) {
		what, times, repeated := strings.Cut(word, "*")
		n, err := strconv.Atoi(times)
		if what != "message" && what != "answer" && what != "nothing" || repeated && err != nil {
			t.Fatalf("what is %q", word)
		}
		for range max(n, 1) {
			check++
			if what == "answer" && !asking {
				t.Fatalf("check %d: an answer without a question", check)
			}
			asking = asking && what != "answer"
			w.Check(1, what == "message", what == "answer")
			if w.Silent() {
				return fmt.Sprintf("silent at check %d", check)
			}
			if !asking && w.Ask() {
				w.Asked()
				asking = true
			}
		}
	}
	return "heard"
}
