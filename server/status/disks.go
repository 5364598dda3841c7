package status

import (
	"fmt"
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/internal/finding"
)

const codeFewInodes finding.Code = "few-free-inodes"

// inodeCountTimeout bounds how long a disk that has begun to hang delays a probe.
const inodeCountTimeout = 200 * time.Millisecond

// offlineDirFindings names the log directories that have failed, or have left log.dirs with their replicas.
func (r *Reporter) offlineDirFindings() (findings []finding.Finding) {
	for _, d := range r.Replicas.Space.DirStatuses() {
		if d.Offline != nil {
			text := fmt.Sprintf("log directory %s has failed: %v", d.Path, d.Offline)
			findings = append(findings, finding.Finding{Code: report.CodeDirectoryOffline, Text: text})
		}
	}
	for _, err := range r.Replicas.UnlistedDirErrors() {
		findings = append(findings, finding.Finding{Code: report.CodeDirectoryUnlisted, Text: err.Error()})
	}
	return findings
}

// metadataInodeFindings warns if metadata.log.dir is short of inodes. It returns nothing if the disk is slow to say.
func (r *Reporter) metadataInodeFindings() []finding.Finding {
	counted := r.inodeCount.DoChan("", func() (any, error) { return r.metadataDirLacksInodes(), nil })
	select {
	case result := <-counted:
		if lacks, _ := result.Val.(bool); lacks {
			return findingsOf(codeFewInodes, "metadata directory "+r.Broker.MetadataLogDir+
				" has few free inodes: check `df -i`, then enlarge the disk or remove other programs' files")
		}
	case <-time.After(inodeCountTimeout):
	}
	return nil
}

// metadataDirLacksInodes reports whether under a tenth of the inodes are free. It leaves a file system that also has a
// log directory to that directory's warning, which waits for evictions.
func (r *Reporter) metadataDirLacksInodes() bool {
	own, err := r.Disks.Usage(r.Broker.MetadataLogDir)
	if err != nil || own.FreeInodes >= own.TotalInodes/10 {
		return false
	}
	return r.Replicas == nil || !slices.ContainsFunc(r.Broker.LogDirs, func(dir string) bool {
		other, err := r.Disks.Usage(dir)
		return err == nil && other.Device == own.Device && other.TotalInodes == own.TotalInodes
	})
}
