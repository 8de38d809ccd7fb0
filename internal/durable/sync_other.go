//go:build !linux

package durable

import "os"

// WriteBack is an optimisation that this system does not offer.
func WriteBack(*os.File, int64) error { return nil }

// SyncData makes the content and the size of f durable.
func SyncData(f File) error { return f.Sync() }

// Uncache is an optimisation that this system does not offer.
func Uncache(File) {}
