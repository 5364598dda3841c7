package locallog

import (
	"errors"

	"strandline/broker/storage/segment"
	"strandline/internal/disk"
)

// readSideFile reads a snapshot, a checkpoint or another file that the log can do without. A file with an unreadable
// block comes back empty, so the caller treats it as damaged.
func (c *Config) readSideFile(name string) ([]byte, error) {
	data, err := segment.ReadSideFile(c.FS, name)
	if !errors.Is(err, disk.ErrUnreadable) {
		return data, err
	}
	c.Logger.Warn("a file beside the records cannot be read, and counts as damaged", "file", name, "error", err)
	if c.OnUnreadable != nil {
		c.OnUnreadable(name)
	}
	return nil, nil
}
