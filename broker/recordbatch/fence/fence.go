// Package fence gives tests buffers that border on unmapped memory. Assembly has no
// bounds checks, so this is how a test sees an access outside a buffer: it faults.
package fence

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Area is memory between two pages that can be neither read nor written.
type Area struct{ usable []byte }

// New maps an area of at least size bytes until the test ends.
func New(t testing.TB, size int) *Area {
	page := os.Getpagesize()
	size = (size + page - 1) / page * page
	all, err := unix.Mmap(-1, 0, size+2*page, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(all) })
	a := &Area{all[page : page+size]}
	if err := unix.Mprotect(a.usable, unix.PROT_READ|unix.PROT_WRITE); err != nil {
		t.Fatal(err)
	}
	return a
}

// Slice returns the first or the last n bytes of the area.
func (a *Area) Slice(n int, atEnd bool) []byte {
	if atEnd {
		return a.usable[len(a.usable)-n:]
	}
	return a.usable[:n:n]
}
