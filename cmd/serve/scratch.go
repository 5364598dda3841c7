package serve

import (
	"errors"
	"fmt"
	"path"

	"strandline/metadata/disk"
	"strandline/tiering/rangecache"
)

// scratch returns an empty file in remote.cache.dir for at most so many bytes. The file
// has no name, so it goes when it is closed. If a crash leaves it, the next start removes
// it. It takes nothing of disk.reserved.bytes.
func (n *Node) scratch(bytes int64) (disk.File, error) {
	fs, dir := n.cfg.FS, n.cfg.Broker.Cache.Dir
	usage, err := fs.Usage(dir)
	if err != nil {
		return nil, err
	}
	if room := usage.FreeBytes - n.cfg.Broker.DiskReservedBytes; bytes > room {
		return nil, fmt.Errorf("a temporary file needs %d bytes, and remote.cache.dir can spare %d", bytes, max(room, 0))
	}
	name := path.Join(dir, rangecache.ScratchName())
	file, err := fs.Create(name)
	if err != nil {
		return nil, err
	}
	if err := fs.Remove(name); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
