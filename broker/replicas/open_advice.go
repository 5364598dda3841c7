package replicas

import (
	"errors"
	"fmt"
	"path"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/segment"
	"strandline/internal/disk"
	"strandline/internal/textfile"
)

const restartFirstAdvice = "the disk gave a read error, which can pass, so restart this broker first; if the error returns, "

// cancelMoveAdvice is for a damaged log whose only other replicas are being added. They seldom have all the records, and
// the remedies of a sole replica lose less than their election.
const cancelMoveAdvice = "restore the file from a copy and restart; or, unless the replica that a move is adding " +
	"is in sync, cancel that move and any drain of this broker, and restart: this error then names what loses least"

// openFailureAdvice returns the operator's remedy for a log that does not open. sole is true if the partition has no
// other replica.
func openFailureAdvice(f folder, err error, sole bool) string {
	switch {
	case isDiskFullError(err):
		return "free some room; the replica is opened again by itself"
	case disk.IsOutOfDescriptors(err):
		return "the replica is opened again by itself; if this repeats, raise the limit of open files (ulimit -n) and restart"
	}
	if file, ok := errors.AsType[*disk.UnreadableFileError](err); ok {
		return restartFirstAdvice + sideFileAdvice(file.Name)
	}
	corrupt, damaged := errors.AsType[*segment.CorruptError](err)
	if !damaged {
		return "repair the disk and restart; the folder is kept as it is"
	}
	var advice string
	if isReadError(err) {
		advice = restartFirstAdvice
	}
	advice += "restore the file from a copy and restart (strandline segment dump --deep tells what is damaged); "
	if _, inSegment := damagedSegment(err); inSegment && sole {
		advice += cutSegmentAdvice(corrupt) + "; "
	}
	return advice + "or, where the leader, another replica or the object store has the records, move the folder " +
		f.Path() + " out of the log directory and restart: " +
		"the replica is then made anew from those, and without them it begins empty"
}

// sideFileAdvice gets rid of an unreadable file beside a log's records.
func sideFileAdvice(name string) string {
	if path.Ext(name) == segment.SwapSuffix { // only this file tells which segments hold the records
		return "restore " + name + " from a copy; or, if another replica or the object store has the records, " +
			"move its folder out of the log directory and restart"
	}
	command := "mv " + textfile.ShellQuote(name) + " " + textfile.ShellQuote(name+".bad")
	if path.Base(name) == locallog.CompactionCheckpointName { // without any file, the log would pass for never compacted
		command += " && touch " + textfile.ShellQuote(name)
	}
	return "move the file away, which holds no records: stop the broker, run `" + command + "` as its user, and start it"
}

func isReadError(err error) bool {
	damage, _ := errors.AsType[segment.Damage](err)
	return damage.Unreadable || errors.Is(err, disk.ErrUnreadable)
}

// cutSegmentAdvice gives up a segment from its bad batch on. Moving the file away would also lose the batches before
// that, which can be the whole log. The command keeps the original, and does not read its bad block.
func cutSegmentAdvice(corrupt *segment.CorruptError) string {
	file, original := textfile.ShellQuote(corrupt.File), textfile.ShellQuote(corrupt.File+".bad")
	return fmt.Sprintf("or give up only this segment's records from the damage on, "+
		"which can bring back deleted or aborted records: "+
		"stop the broker, run `mv %[1]s %[2]s && head -c %[3]d %[2]s > %[1]s` as its user, and start it "+
		"(if this is the newest segment, that start names one more step)", file, original, corrupt.Position)
}
