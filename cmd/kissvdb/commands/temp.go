package commands

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/node/offline"
)

// tempDirs returns the directories that may hold temporary files, in order of preference. There are several,
// because a container's /tmp may be missing or read-only.
func tempDirs(env settings.Environment) []string {
	dirs := []string{os.TempDir(), "/var/tmp", env["DATA_DIR"], ".", "/dev/shm"}
	return slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
}

// useWritableTemp makes the first writable directory of tempDirs the temporary directory of the process. It sets
// TMPDIR, because SQLite creates temporary files too. If no directory is writable, it changes nothing, so that only
// the commands that need a temporary file fail.
func useWritableTemp(env settings.Environment) error {
	for _, dir := range tempDirs(env) {
		probe, err := os.MkdirTemp(dir, "kissvdb-probe-")
		if err != nil {
			continue
		}
		if err := os.Remove(probe); err != nil || dir == os.TempDir() {
			return err
		}
		return os.Setenv("TMPDIR", dir)
	}
	return nil
}

// Scratch holds the flag of commands that need a temporary copy of a backup's data.
type Scratch struct {
	Temp settings.Path `placeholder:"DIR" help:"Folder for a temporary copy of the data. The default is the system's temporary folder, or else DATA_DIR or the working folder."`
}

// withTemp creates a temporary directory and passes it to the callback as Config.Dir. It removes the
// directory when the callback returns.
func (s *Scratch) withTemp(p *Program, source settings.BackupTarget, read func(offline.Config) error) error {
	temp, err := s.createTemp(p.env(), source)
	if err != nil {
		return err
	}
	if p.Economize != nil {
		p.Economize()
	}
	err = read(offline.Config{Dir: temp, Logger: p.offlineLogger(), ApplyFailpoint: p.ApplyFailpoint})
	return p.askForCluster(errors.Join(err, os.RemoveAll(temp)))
}

// createTemp creates the directory for the temporary copy of the data. Without --temp it tries tempDirs,
// and skips any directory inside source.
func (s *Scratch) createTemp(env settings.Environment, source settings.BackupTarget) (string, error) {
	const pattern = "kissvdb-backup-"
	if s.Temp != "" {
		return os.MkdirTemp(string(s.Temp), pattern)
	}
	for _, parent := range tempDirs(env) {
		if isWithin(parent, string(source)) {
			continue
		}
		if temp, err := os.MkdirTemp(parent, pattern); err == nil {
			return filepath.Abs(temp)
		}
	}
	return "", usage.Invalid("--temp",
		"is required: "+os.TempDir()+" is not a folder that can hold a temporary copy of the data")
}

// isWithin reports whether path is the directory dir, or below it.
func isWithin(path, dir string) bool {
	dirInfo, err := os.Stat(dir)
	for last := os.FileInfo(nil); err == nil; path += "/.." {
		var info os.FileInfo
		if info, err = os.Stat(path); err != nil || last != nil && os.SameFile(info, last) {
			// Stop on an error or at the root directory, which is its own parent.
			break
		}
		last = info
		if os.SameFile(info, dirInfo) {
			return true
		}
	}
	return false
}
