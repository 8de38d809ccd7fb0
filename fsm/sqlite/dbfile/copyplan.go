package dbfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

// CopyPolicy says how a snapshot updates the copy of the database. With the zero value, it rewrites each chunk that
// has changed or has patches.
type CopyPolicy struct {
	// Patch lets the snapshot store changed pages as patches.
	Patch bool
	// Effort, unless it is space.Unconstrained, limits the rewritten chunks to what the disk allows. It requires Patch.
	Effort space.Effort
	// ManyPatches lets a chunk exceed maxPatches if there is no room to rewrite it; see record.FormatKeptFiles.
	ManyPatches bool
}

// chunkPlan says what an update does with one chunk.
type chunkPlan struct {
	chunk  int
	length int64 // the size of the chunk in the database
	used   int64 // length without the free pages, which take no space in a rewritten file

	size int64 // the length of the chunk's file, without an incomplete patch
	data int64 // the length of the chunk's file without its holes

	pages   []uint32 // the zero-based indexes of the pages that the file lacks
	rewrite bool     // if false, the pages are appended as patches
}

func (p *chunkPlan) firstPage() uint32 { return uint32(p.chunk * ChunkPages) }

// cost returns the disk space that carrying out p takes.
func (p *chunkPlan) cost() int64 {
	if p.rewrite {
		return p.used
	}
	return int64(len(p.pages)) * PatchBytes
}

// alternative describes rewriting the chunk instead of patching it.
func (p *chunkPlan) alternative() space.Rewrite {
	if p.rewrite {
		return space.Rewrite{}
	}
	patches := p.size - p.length
	freePages := max(min(p.data-patches, p.length)-p.used, 0)
	return space.Rewrite{Cost: p.used - p.cost(), Gain: patches + freePages + p.cost()}
}

// plan decides what an update does with each chunk. buf has room for one chunk.
func (c *Copy) plan(i *Image, policy CopyPolicy, buf []byte) (plans []*chunkPlan, err error) {
	// After the database has shrunk, patched files would still contain the deleted rows.
	switch {
	case !c.IsOversized(int64(i.pages) * PageSize):
	case policy.Effort == space.Unconstrained:
		policy.Patch = false
	default:
		policy.Effort = space.Thorough
	}
	plans = make([]*chunkPlan, len(c.files))
	alternatives := make([]space.Rewrite, len(plans))
	var cost int64
	for chunk := range plans {
		if plans[chunk], err = c.planChunk(i, chunk, policy, buf); err != nil {
			return nil, err
		}
		alternatives[chunk] = plans[chunk].alternative()
		cost += plans[chunk].cost()
	}
	if policy.Effort == space.Unconstrained {
		c.waste.Store(0)
		return plans, nil
	}
	chosen, waste := c.space.Choose(alternatives, policy.Effort, max(cost-c.owed.Load()*PatchBytes, 0))
	for chunk, p := range plans {
		p.rewrite = p.rewrite || chosen[chunk]
	}
	c.waste.Store(waste)
	return plans, nil
}

// planChunk returns the least that policy requires for one chunk.
func (c *Copy) planChunk(i *Image, chunk int, policy CopyPolicy, buf []byte) (*chunkPlan, error) {
	p := &chunkPlan{chunk: chunk}
	first := p.firstPage()
	end := min(first+ChunkPages, i.pages)
	p.length = int64(end-first) * PageSize
	p.used = p.length - int64(i.free.Rank(end)-i.free.Rank(first))*PageSize
	p.size, p.data = c.stat(chunk)
	known, ample := p.size == c.sizes[chunk], policy.Effort == space.Unconstrained
	// A file of an earlier process is patched only to save space. Rewriting it also repairs unnoticed damage.
	patch := policy.Patch && p.length == ChunkBytes && p.size >= ChunkBytes && (known || !ample)
	switch {
	case !patch && p.size != p.length:
		p.rewrite = true
	case known:
		next := c.dirty.Iterator()
		for next.AdvanceIfNeeded(first); next.HasNext() && next.PeekNext() < end; {
			p.pages = append(p.pages, next.Next())
		}
	default:
		if _, err := i.read(buf[:p.length], first); err != nil {
			return nil, err
		}
		p.rewrite = !p.compare(c.path(chunk), buf[:p.length], i)
	}
	crowded := PatchesIn(p.size)+len(p.pages) >= maxPatches && (ample || !policy.ManyPatches)
	p.rewrite = p.rewrite || crowded || len(p.pages) > 0 && (!patch || p.cost() >= p.used)
	return p, nil
}

// compare finds the pages in which the file at path differs from content, which is the chunk in the image i. It
// reports whether the file is intact. The content of free pages does not matter.
func (p *chunkPlan) compare(path string, content []byte, i *Image) (intact bool) {
	f, err := durable.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	r := bufio.NewReaderSize(f, bufferBytes)
	pages := slices.Collect(slices.Chunk(content, PageSize))
	differs := make([]bool, len(pages))
	var patch [PatchBytes]byte
	page, patches := patch[4:], PatchesIn(p.size)
	for n := range len(pages) + patches {
		index := uint32(n)
		if n < len(pages) {
			_, err = io.ReadFull(r, page)
		} else {
			_, err = io.ReadFull(r, patch[:])
			index = binary.LittleEndian.Uint32(patch[:])
		}
		if err != nil || int(index) >= len(pages) {
			return false
		}
		differs[index] = !bytes.Equal(page, pages[index])
		if differs[index] && Checksum(page) != binary.LittleEndian.Uint64(page[PageSize-8:]) {
			return false
		}
	}
	for n := range uint32(len(pages)) {
		if index := p.firstPage() + n; differs[n] && !i.free.Contains(index+1) {
			p.pages = append(p.pages, index)
		}
	}
	p.size = p.length + int64(patches)*PatchBytes
	return true
}
