package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"

	"strandline/internal/disk"
)

// storeWasEmptyFile is in metadata.log.dir while the store's directory seems not to be mounted; see FORMAT.md.
const storeWasEmptyFile = "store-was-empty"

var errStoreUnmounted = errors.New("the store's directory lacks this cluster's objects")

// checkMounted fails for a directory that had no owner despite this cluster's uploads, until this broker's claim shows
// there. Its disk is probably not mounted. The broker writes a new owner object meanwhile, so a file tells later
// starts.
func (c *RestoreCheck) checkMounted(ctx context.Context) error {
	files := c.cfg.Files
	mark := path.Join(files.MetadataDir, storeWasEmptyFile)
	_, err := files.FS.Stat(mark)
	marked := err == nil
	if c.earlier.Number > 0 || c.acceptsLoss || c.cfg.Store.Location().IsBucket() || !c.hasUploads() {
		if marked {
			return files.FS.Remove(mark)
		}
		return nil
	}
	if c.storeWasEmpty.Load() {
		return errStoreUnmounted
	}
	if errors.Is(err, os.ErrNotExist) {
		if _, found, err := c.cfg.Ownership.PeekOwner(ctx, attemptTimeout); err != nil || found {
			return err
		}
	}
	c.storeWasEmpty.Store(true)
	c.cfg.Logger.Error("the store's directory seems empty, so uploads and the retention of tiered topics wait",
		"store", c.cfg.Store.Location(),
		"remedy", c.mountRemedy())
	return errors.Join(errStoreUnmounted, disk.WriteFileAtomic(files.Ballast, mark, nil))
}

// Unmounted returns an error with the remedy while the store's directory seems not to be mounted.
func (c *RestoreCheck) Unmounted() error {
	if !c.storeWasEmpty.Load() || isClosed(c.responded) {
		return nil
	}
	return fmt.Errorf("%w; %s", errStoreUnmounted, c.mountRemedy())
}

func (c *RestoreCheck) mountRemedy() string {
	mark := path.Join(c.cfg.Files.MetadataDir, storeWasEmptyFile)
	return "mount its disk; to go on with it as it is, remove " + mark + " and restart the broker"
}

func (c *RestoreCheck) hasUploads() bool {
	img, known := c.cfg.Metadata.Image(), c.cfg.Metadata.Catalog()
	for tp := range known.Partitions() {
		t, exists := img.TopicByID(tp.Topic)
		if sum, _ := known.Summary(tp); exists && t.Tiered && sum.LiveCount > 0 {
			return true
		}
	}
	return false
}
