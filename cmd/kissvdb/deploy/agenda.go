package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

// A Skip is a file among the migrations, or a section of a file, that does not run.
type Skip struct {
	File   string `json:"file"`
	Line   int    `json:"line,omitempty"` // the first line of a section
	Reason string `json:"reason"`
}

// An agenda divides the migrations of a directory by the history of a database.
type agenda struct {
	applied []*source // in the order in which they have run
	pending []*source
	skipped []Skip
	renamed []Rename
}

// readAgenda fails unless the migrations that have run are the first of the directory, and are unchanged. It gives
// renamed migrations their new names in the history.
func (d *Directory) readAgenda(ctx context.Context, tx *client.SQLTx, r *review) (*agenda, error) {
	if d.setsOnly {
		return &agenda{}, nil
	}
	history, err := readHistory(ctx, tx)
	if err != nil {
		return nil, err
	}
	a := &agenda{}
	if a.applied, err = d.findApplied(history); err != nil {
		return nil, err
	}
	if a.renamed, err = d.findRenames(r, history, a.applied); err != nil {
		return nil, err
	}
	if err := a.selectPending(d, r); err != nil {
		return nil, err
	}
	if err := a.checkOrder(d, r); err != nil {
		return nil, err
	}
	return a, renameInHistory(ctx, tx, a.renamed)
}

// selectPending divides the files that have not run into pending and skipped files.
func (a *agenda) selectPending(d *Directory, r *review) error {
	for _, file := range d.downFiles {
		a.skipped = append(a.skipped, Skip{File: file.name, Reason: reasonDown})
	}
	twins := downTwins(d.migrations)
	for _, file := range d.migrations {
		original := d.findOriginal(file, a.applied)
		switch twin, seemsDown := twins[file]; {
		case slices.Contains(a.applied, file):
		case r.excludes(file):
			a.skip(file, "--allow names its directory")
		case r.allows(file):
			a.pending = append(a.pending, file)
		case file.isUnnumbered():
			a.skip(file, "its name has no number")
		case file.listed && number(file.name) == nil && a.hasPassedOver(d, file):
			a.skip(file, "later migrations have run without it")
		case file.isStray() && file.isDestructive():
			a.skip(file, "it is destructive, and "+file.stray)
		case original != nil:
			a.skip(file, "it is a copy of "+original.name)
		case twin != nil && (d.foreign || isDestructive(file.text)):
			if mayBeWanted(file, twin) {
				return errAmbiguous(file, twin)
			}
			a.skip(file, "it undoes "+twin.name)
		case seemsDown:
			r.warn(file.whole().errorf("the name suggests a down migration, but the file runs like any other"))
			fallthrough
		default:
			a.pending = append(a.pending, file)
		}
	}
	return nil
}

// hasPassedOver reports whether a numbered migration that follows a file has run. Earlier releases skipped a file without
// a number even if the journal listed it.
func (a *agenda) hasPassedOver(d *Directory, file *source) bool {
	return slices.ContainsFunc(a.applied, func(applied *source) bool {
		return applied.listed && number(applied.name) != nil && d.comparePlaces(file, applied) < 0
	})
}

// skip leaves out a file that --allow would run.
func (a *agenda) skip(file *source, reason string) {
	a.skipped = append(a.skipped, Skip{File: file.name, Reason: fmt.Sprintf("%s (--allow %s runs it)", reason, file.name)})
}

// checkOrder objects to a pending migration that an empty database would run before a migration that has run. If it
// accepts such a migration, and all pending migrations continue the history by number, it sorts them by number.
func (a *agenda) checkOrder(d *Directory, r *review) error {
	applied := slices.DeleteFunc(slices.Clone(a.applied), (*source).isStray)
	if len(applied) == 0 {
		return nil
	}
	const remedy = "give it a name that sorts after that one"
	last := slices.MaxFunc(applied, d.comparePlaces)
	highest := slices.MaxFunc(applied, compareNumerically)
	isLower := func(file *source) bool { return compareNumerically(file, highest) < 0 }
	departs := false
	for _, file := range a.pending {
		if file.isStray() || d.comparePlaces(file, last) > 0 {
			continue
		}
		finding := file.whole().errorf("the new migration sorts before %s, which has run", last.name)
		// Earlier releases ran every folder in numerical order, and their histories may continue in that order.
		switch {
		case !d.foreign || isLower(file):
			return fmt.Errorf("%w: %s", finding, remedy)
		case !slices.IsSortedFunc(applied, d.comparePlaces):
			r.warn(fmt.Errorf("%w, so an empty database runs them in another order", finding))
		default:
			if err := r.refuse(file, finding, remedy); err != nil {
				return err
			}
		}
		departs = true
	}
	breaksSequence := func(file *source) bool { return number(file.name) == nil || isLower(file) }
	if departs && !slices.ContainsFunc(a.pending, breaksSequence) {
		slices.SortFunc(a.pending, compareNumerically)
	}
	return nil
}

// comparePlaces orders migrations as an empty database would run them.
func (d *Directory) comparePlaces(a, b *source) int {
	return slices.Index(d.migrations, a) - slices.Index(d.migrations, b)
}

// parsePending returns the pending migrations, and adds their down sections to a.skipped.
func (a *agenda) parsePending(r *review) (pending []*migration, err error) {
	for _, file := range a.pending {
		if file.isStray() {
			r.warn(file.whole().errorf("the file runs, although %s", file.stray))
		}
		m, err := parseMigration(file)
		if err != nil {
			return nil, err
		}
		if err := reviewDownMarkers(r, file, m.text); err != nil {
			return nil, err
		}
		if err := m.refuseSubstitution(r); err != nil {
			return nil, err
		}
		for _, s := range m.downSections {
			a.skipped = append(a.skipped, Skip{file.name, file.at(s.start).line, reasonDown})
		}
		pending = append(pending, m)
	}
	return pending, nil
}

func fileNames(files []*source) []string {
	names := []string{}
	for _, file := range files {
		names = append(names, file.name)
	}
	return names
}
