package partition

// DiskShortage is the reason why a log directory counts as full. It is wrapped in ErrDiskFull errors and used as a
// metric label.
type DiskShortage string

// The reasons why a log directory counts as full.
const (
	BelowReserve DiskShortage = "disk_reserve"
	NoFreeBytes  DiskShortage = "disk_full"
	OverQuota    DiskShortage = "disk_quota"
	NoInodes     DiskShortage = "disk_inodes"
)

func (s DiskShortage) Error() string {
	switch s {
	case BelowReserve:
		return "free disk space is below disk.reserved.bytes"
	case OverQuota:
		return "the disk quota is exceeded"
	case NoInodes:
		return "the file system is out of inodes"
	default:
		return "the file system has no space left"
	}
}

// DiskFull reports whether the log directory counts as full.
func (rep *replica) DiskFull() bool { return rep.cfg.DiskFull != nil && rep.cfg.DiskFull() }

// diskFullError is the error of an append to a full log directory.
func (rep *replica) diskFullError() error {
	if rep.cfg.Shortage == nil {
		return rep.wrap(ErrDiskFull, nil)
	}
	return rep.wrap(ErrDiskFull, rep.cfg.Shortage())
}
