package record_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestFormatOfEveryFlag checks that no record format gains or loses a flag. A node stops at a flag that it does not
// know, so FormatOf must report a new format for it. testdata/flags-N.golden lists the flags that format N allows,
// and -update never replaces such a file.
func TestFormatOfEveryFlag(t *testing.T) {
	const firstListed = 14
	flags := acceptedFlags()
	for name, format := range flags {
		if format > record.Format {
			t.Errorf("%s has format %d: raise record.Format", name, format)
		}
	}
	for format := uint64(firstListed); format <= record.Format; format++ {
		got := flagsUpTo(flags, format)
		want := goldenFlags(t, format, got)
		for _, line := range got {
			if !slices.Contains(want, line) {
				t.Errorf("%s, but nodes of format %d lack it: see \"Add a field\" in CONTRIBUTING.md", line, format)
			}
		}
		for _, line := range want {
			if !slices.Contains(got, line) {
				t.Errorf("format %d has lost a flag: %s", format, line)
			}
		}
	}
}

// acceptedFlags returns the record format of every flag that a decoder accepts, by the name of the flag. It probes
// each byte of the golden records, so it also finds the flags that no sample sets.
func acceptedFlags() map[string]uint64 {
	flags := map[string]uint64{}
	for _, s := range allRecordSamples() {
		for at := range s.bytes {
			field, known := probeFlags(s, at)
			for bit := range 8 {
				if known&(1<<bit) == 0 {
					continue
				}
				name := fmt.Sprintf("%v: bit %d of the %s", record.KindOf(s.bytes), bit, field)
				format := record.FormatOf(withByte(s.bytes, at, 1<<bit))
				if other, ok := flags[name]; !ok || format < other {
					flags[name] = format
				}
			}
		}
	}
	return flags
}

var unknownFlags = regexp.MustCompile(`([^:]+): (0x\w+) has bits outside (0x\w+)$`)

// probeFlags returns the name and the valid bits of the flags at the given position of s. known is zero if that byte
// holds no flags. A changed length can make the decoder take another byte for flags, so two values are tried, and
// the decoder must quote both.
func probeFlags(s sample, at int) (field string, known uint64) {
	for _, probe := range []byte{0xff, 0xfe} {
		value, _, err := s.decode(withByte(s.bytes, at, probe))
		if v, ok := value.(record.Versioned); ok && v.Plan != nil {
			_, err = record.DecodePlan(v.Plan)
		}
		match := unknownFlags.FindStringSubmatch(fmt.Sprint(err))
		if match == nil || match[2] != fmt.Sprintf("%#x", probe) {
			return "", 0
		}
		field = strings.TrimSpace(match[1])
		known, _ = strconv.ParseUint(match[3], 0, 8)
	}
	return field, known
}

func withByte(rec []byte, at int, value byte) []byte {
	rec = slices.Clone(rec)
	rec[at] = value
	return rec
}

// flagsUpTo describes the flags that the given format allows, one per line.
func flagsUpTo(flags map[string]uint64, format uint64) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if flags[name] <= format {
			lines = append(lines, fmt.Sprintf("%s has format %d", name, flags[name]))
		}
	}
	return lines
}

// goldenFlags returns the lines of a format's golden file. With -update, it creates a missing file from initial.
func goldenFlags(t *testing.T, format uint64, initial []string) []string {
	path := filepath.Join("testdata", fmt.Sprintf("flags-%d.golden", format))
	text, err := os.ReadFile(path)
	if os.IsNotExist(err) && *update {
		text = []byte(strings.Join(initial, "\n") + "\n")
		err = os.WriteFile(path, text, 0o644)
	}
	if err != nil {
		t.Fatalf("%v; -update writes the file of a new format", err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}
