package rangecache

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

// useGuardedFile takes a file through its life, and returns what it has read back.
func useGuardedFile(c *Cache, s Scratch) (string, error) {
	file, err := c.CreateGuarded(s, 4)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	if _, err := file.WriteAt([]byte("keys"), 0); err != nil {
		return "", err
	}
	got := make([]byte, 3)
	_, err = file.ReadAt(got, 1)
	return string(got), err
}

// TestAGuardedFileDoesNotWaitForAHangingDisk (C13): whichever call hangs, its user goes on after one timeout.
func TestAGuardedFileDoesNotWaitForAHangingDisk(t *testing.T) {
	for kind, want := range map[disktest.OpKind]error{
		disktest.OpUsage:   errDiskLate,
		disktest.OpCreate:  errDiskLate,
		disktest.OpRemove:  errDiskLate,
		disktest.OpWriteAt: errDiskLate,
		disktest.OpReadAt:  ErrSpool,
		disktest.OpClose:   nil,
	} {
		t.Run(string(kind), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fault := disktest.NewFault(disktest.NewCrash(1), nil)
				c, s := open(t, fault), Scratch{FS: fault, Dir: testDir}
				recovered := make(chan struct{})
				fault.SetInjector(func(op disktest.Op) error {
					if op.Kind == kind {
						<-recovered
					}
					return nil
				})
				began := time.Now()
				_, err := useGuardedFile(c, s)
				require.ErrorIs(t, err, want)
				_, err = useGuardedFile(c, s)
				require.ErrorIs(t, err, errDiskHangs)
				require.Equal(t, diskTimeout, time.Since(began))

				close(recovered)
				synctest.Wait()
				got, err := useGuardedFile(c, s)
				require.NoError(t, err)
				require.Equal(t, "eys", got)
			})
		})
	}
}
