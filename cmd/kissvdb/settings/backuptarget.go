package settings

import (
	"errors"
	"io"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/kissvdb/kissvdb/node/archive"
)

// Backups holds the settings for accessing and decrypting backups.
type Backups struct {
	Endpoint string `name:"s3-endpoint" env:"AWS_ENDPOINT_URL_S3,AWS_ENDPOINT_URL" placeholder:"URL" group:"Backup:" help:"S3 service of the bucket, if it is not Amazon's. The URL may have a path."`
	KeyFile  Path   `env:"BACKUP_KEY_FILE" placeholder:"FILE" group:"Backup:" help:"Key that encrypts the backups, as kissvdb backup keygen or age-keygen makes it."`
}

// Archive returns the location of the named backups, with the settings to access it.
func (b *Backups) Archive(name BackupTarget) archive.Target {
	return archive.Target{Name: string(name), Endpoint: b.Endpoint, KeyFile: string(b.KeyFile)}
}

// ArchiveOrStdin returns the location from which to read the named backup. The name "-" means stdin.
func (b *Backups) ArchiveOrStdin(name BackupTarget, stdin io.Reader) archive.Target {
	from := b.Archive(name)
	if name == "-" {
		from.Stream = stdin
	}
	return from
}

// BackupTarget is a file, a directory or a bucket with backups.
type BackupTarget string

var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*:/`)

// parseBackupTarget parses a path or an s3:// URL, and refuses any other URL. If such a URL were accepted,
// it would be treated as a directory name, and the backup would stay on this machine while the user
// believed it to be elsewhere.
func parseBackupTarget(text string, tag *kong.Tag) (BackupTarget, error) {
	switch {
	case text == "" && tag.Arg:
		return "", errors.New("is empty")
	case urlScheme.MatchString(text) && !strings.HasPrefix(text, "s3://"):
		return "", errors.New("is a URL, but not s3://BUCKET/PREFIX: " +
			"other services with the S3 protocol also need --s3-endpoint")
	}
	path, err := parsePath(text, tag)
	return BackupTarget(path), err
}
