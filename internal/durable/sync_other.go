//go:build !linux

package durable

import "os"

// WriteBack does nothing on this platform. It is only an optimization.
func WriteBack(*os.File, int64) error { return nil }

// SyncData makes the content and the size of f durable.
func SyncData(f File) error { return f.Sync() }

// Uncache does nothing on this platform. It is only an optimization.
func Uncache(File) {}
