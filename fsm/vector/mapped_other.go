//go:build !linux

package vector

import "os"

// On other systems, all rows are read by system calls.

type mapped struct{ bytes []byte }

func mapFile(*os.File, int64) *mapped { return nil }
func prefetch(*os.File, extent)       {}
