package deploy

import (
	"fmt"
	"slices"
)

// A review decides about findings that are probably mistakes, but that the user may accept with --allow.
type review struct {
	allowed   []*source
	excluded  []*source // the migrations that --allow skips
	publicSet string
	onWarn    func(string) // may be nil
	warned    map[string]bool
}

func newReview(d *Directory, options Options) (*review, error) {
	r := &review{publicSet: options.PublicSet, onWarn: options.Warn, warned: map[string]bool{}}
	for _, name := range options.Allow {
		file, err := findFile(slices.Concat(d.migrations, d.downFiles, d.programs, d.setFiles), name)
		if err != nil {
			return nil, fmt.Errorf("--allow: %w", err)
		}
		if d.namesForeignDirectory(name, file) {
			r.excluded = append(r.excluded, file)
		} else {
			r.allowed = append(r.allowed, file)
		}
	}
	return r, nil
}

func (r *review) allows(file *source) bool { return slices.Contains(r.allowed, file) }

func (r *review) excludes(file *source) bool { return slices.Contains(r.excluded, file) }

// warn reports a finding once, even if the deployment starts over.
func (r *review) warn(finding error) {
	message := finding.Error()
	if r.onWarn != nil && !r.warned[message] {
		r.warned[message] = true
		r.onWarn(message)
	}
}

// refuse returns the error that refuses a file because of a finding. If the file is allowed, it only warns.
func (r *review) refuse(file *source, finding error, remedy string) error {
	if r.allows(file) {
		r.warn(finding)
		return nil
	}
	return fmt.Errorf("%w: %s, or accept this with --allow %s", finding, remedy, file.name)
}
