//go:build !linux

package vector

import "os"

// mapped is a stub. On systems other than Linux, all rows are read with system calls.

type mapped struct{ bytes []byte }

func mapFile(*os.File, int64) *mapped { return nil }
func prefetch(*os.File, extent)       {}
