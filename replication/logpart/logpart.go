// Package logpart is the format in which continuous backups store the log.
package logpart

import "github.com/kissvdb/kissvdb/replication"

// Part is a range of committed entries.
type Part = replication.LogPart

// See package replication.
var (
	Join       = replication.JoinLog
	ErrTrimmed = replication.ErrTrimmed
)
