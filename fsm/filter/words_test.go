package filter

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// TestWords lists sample texts, each with searches that must find it and searches that must not.
func TestWords(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text     string
		yes, not []string
	}{
		{"Hasta mañana, ¿sí?", []string{"manana", "mañ*", "hasta si*", "sí m*", "MAÑANA", "man\u0303ana si", "hasta"}, []string{"man", "mañanas", "an*", "man* si", "m* x*", "noche mañana"}},
		{"L'àvia no hi és; ço és", []string{"avia", "es", "l'avia", "co"}, []string{"lavia"}},
		{"Straße nach Köln", []string{"STRASSE", "strasse", "STRAẞE", "koln"}, []string{"strase", "koeln"}},
		{"İstanbul, Diyarbakır, ILGIN", []string{"istanbul", "ISTANBUL", "diyarbakir", "DİYARBAKIR", "ılgın", "ilgin"}, nil},
		{"Łódź, Ærø, Đurđević, Þór, œuvre", []string{"lodz", "aero", "durdevic", "thor", "OEUVRE"}, nil},
		{"ΟΔΟΣ οδός Ёлка", []string{"οδος", "οδοσ", "елка", "ЁЛКА"}, nil},
		{"ﬁne ２０２４ x² so\u00adfort", []string{"fine", "2024", "x2", "sofort"}, nil},
		{"v1.20 ann@example.com snake_case", []string{"20", "v1", "example", "snake"}, []string{"v1.2", "120"}},
		{"हिन्दी में", []string{"हिन्दी"}, []string{"हनद", "हिन्द"}},
		{"東京都に住む。カタカナ", []string{"東京", "京都", "東京都", "住", "カタ", "東京 住む", "東京*"}, []string{"都京", "大阪", "ガ"}},
		{"ภาษาไทย", []string{"ไทย", "ภาษา"}, []string{"ยทไ"}},
		// Symbols and invisible characters.
		{"Hitman™ Acme®Tools 20℃ №5 ⚠\ufe0fWarning ℹ\ufe0fInfo 1\ufe0f\u20e3First Ⓜ\ufe0fMetro 👨\u200d👩\u200d👧family", []string{"hitman", "hitman℠", "tools", "20", "5", "warning", "info", "first", "metro", "family"}, []string{"hitmantm", "tm", "no5"}},
		{"pizza", []string{"pizza ❤\ufe0f", "🍕pizza™", "\u200fpizza\ufeff"}, nil},
		{"hello\u200bworld in\u2060side a\u3164b Auf\u200clage", []string{"hello", "world", "inside", "b", "auflage"}, []string{"helloworld", "side", "lage"}},
		{"note¹ remarkᵃ H₂O 10² 3½ ①first CO2", []string{"note", "note¹", "remark", "h2o", "H₂O", "10", "10²", "3", "3½", "first", "CO₂"}, []string{"102", "31", "h2", "co"}},
		{"donʼt Hawaiʻi it’s", []string{"don't", "don’t", "donʼt", "hawai'i", "itʼs"}, nil},
		// Marks that are dropped, and marks that are not.
		{"мой моло\u0301ко україна", []string{"мои\u0306", "МОЙ", "молоко", "україна"}, []string{"мои", "украіна"}},
		{"שָׁלוֹם كَتَبَ أحمد Tiếng Việt", []string{"שלום", "كتب", "احمد", "tieng viet"}, nil},
		{"كتـــاب علی ۱۲۳ ٤٥ ६७ کار خانۀ می\u200cروم", []string{"كتاب", "کتاب", "علي", "123", "١٢٣", "45", "67", "كار", "خانه", "میروم", "می روم", "می\u200cروم"}, nil},
		{"ข้าว ปู่ กุ้ง", []string{"ข้าว", "ปู่", "ปู*", "กุ้ง"}, []string{"ข่าว", "ขาว", "ปู", "กง"}},
		{"ເຂົ້າ", []string{"ເຂົ້າ"}, []string{"ເຂົາ"}},
		{"పైన ज़रा བོད", []string{"పైన", "\u095bरा", "བོད"}, []string{"పెన", "जरा", "བད"}},
		{"Ինչո՞ւ", []string{"ինչու"}, nil},
		// Scripts without spaces.
		{"ภาษา\u200bไทย ភាសា\u200bខ្មែរ မြန်မာစာ", []string{"ภาษาไทย", "ไทย", "ភាសាខ្មែរ", "ខ្មែរ", "မြန်မာ"}, nil},
		{"ラーメン ｶﾞｽ すし 葛\U000e0100飾 山﨑 二〇二四 ⽇本 iPhone用", []string{"らーめん", "ガス", "がす", "スシ", "葛飾", "﨑", "〇", "日本", "iphone", "用"}, []string{"かす", "二二", "メラ"}},
		{"その" + unspacedText(900) + "です", []string{unspacedText(40), unspacedText(900)}, []string{unspacedText(901)}},
		{"서울특별시 가다", []string{"서울특별시", "\u1100\u1161다"}, []string{"서울"}},
	} {
		doc, _ := json.Marshal(map[string]any{"none": nil, "n": 7, "in": []any{true, map[string]string{"name": c.text}}})
		for _, query := range append(c.yes[:len(c.yes):len(c.yes)], c.not...) {
			text, _ := json.Marshal(query)
			f, want := mustParse(t, `{"$text":`+string(text)+`}`), !slices.Contains(c.not, query)
			if got := f.Match("", string(doc)); got != want {
				t.Errorf("%q in %q: %v", query, c.text, got)
			}
			if got := NewIndex().Rows(nil, f, 1, func(uint32) (_, _ string) { return "", string(doc) }).Contains(0); got != want {
				t.Errorf("%q in %q: the index says %v", query, c.text, got)
			}
		}
	}
}

// unspacedText returns n different ideographs.
func unspacedText(n int) string {
	text := make([]rune, n)
	for i := range text {
		text[i] = '一' + rune(i)
	}
	return string(text)
}

// TestTextFindsItself checks that a search for a text finds that text, for random mixtures of all kinds of
// characters.
func TestTextFindsItself(t *testing.T) {
	t.Parallel()
	alphabet := []rune("aZ1٢²ᵃ ™'ʼ\u0301\u200b\u200c\ufe0fـبข้าカﾞ東й")
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		text := make([]rune, 1+rng.IntN(8))
		for i := range text {
			text[i] = alphabet[rng.IntN(len(alphabet))]
		}
		value := `"` + string(text) + `"`
		if f, err := Parse([]byte(`{"$text":` + value + `}`)); err == nil && !f.Match("", value) {
			t.Fatalf("%+q does not find itself", value)
		}
	}
}

func TestBadTexts(t *testing.T) {
	t.Parallel()
	many := make([]string, maxWords+1)
	for i := range many {
		many[i] = fmt.Sprint(i)
	}
	for _, text := range []string{`""`, `"¿?"`, `1`, `null`, `["a"]`, `{"a":"b"}`, `"❤\ufe0f"`, `"` + unspacedText(2000) + `"`, `"` + strings.Join(many, " ") + `"`} {
		for _, filter := range []string{`{"$text":%s}`, `{"a":{"$text":%s}}`} {
			if _, err := Parse(fmt.Appendf(nil, filter, text)); !fault.Is(err, fault.InvalidArgument) {
				t.Errorf("$text %s: %v", text, err)
			}
		}
	}
	if _, err := SortByScore(mustParse(t, `{"a":1,"$not":{"$text":"a"}}`)); !fault.Is(err, fault.InvalidArgument) {
		t.Errorf("sort without a text: %v", err)
	}
	for _, names := range [][]string{{"$score"}, {ByScore, "a"}} {
		if _, err := ParseSort(names); !fault.Is(err, fault.InvalidArgument) {
			t.Errorf("sort by %q: %v", names, err)
		}
	}
}

// TestScore checks the relevance order of texts that are listed from best to worst.
func TestScore(t *testing.T) {
	t.Parallel()
	s, err := SortByScore(mustParse(t, `{"$text":"go raft"}`))
	if err != nil {
		t.Fatal(err)
	}
	many := strings.Repeat("and other words ", 50)
	docs := []string{`["Go","RAFT"]`, `"Raft in Go"`, `"go go go raft raft ` + many + `"`, `"go go go go raft ` + many + `"`, `"raft go ` + many + `"`, `"raft"`, `null`}
	for i, doc := range docs {
		if s.Compare(s.AppendPlace(nil, "", doc), s.PlaceOf("", string(s.AppendKey(nil, "", doc)))) != 0 {
			t.Errorf("%s has another place than %s", doc, s.AppendKey(nil, "", doc))
		}
		if i > 0 && i < len(docs)-1 && s.Compare(s.AppendPlace(nil, "", docs[i-1]), s.AppendPlace(nil, "", doc)) >= 0 {
			t.Errorf("%s is not behind %s", doc, docs[i-1])
		}
	}
}
