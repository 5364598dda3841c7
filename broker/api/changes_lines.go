package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/security/audit"
	"strandline/internal/textfile"
)

// changeLines collects the audit lines of one request. It leaves out the items that changed nothing.
type changeLines struct {
	lines   []*changeLine
	byTopic map[string]*changeLine
}

type changeLine struct {
	audit.Change
	results   []string
	moreItems int // those that Item has no room for
}

// joinedItemsBytesMax is the length of a line's item from which further partitions are only counted.
const joinedItemsBytesMax = audit.ChangeTextBytesMax - 1024

// add adds a line for an item with the given error code.
func (l *changeLines) add(code int16, c audit.Change) {
	if result, changed := auditResult(code); changed {
		l.lines = append(l.lines, &changeLine{Change: c, results: []string{result}})
	}
}

// addf is add for an item that concerns no topic or group.
func (l *changeLines) addf(code int16, format string, args ...any) {
	l.add(code, audit.Change{Item: fmt.Sprintf(format, args...)})
}

// addPartition adds an item to the one line of c.Topic. The item is the partition's name, and then format.
func (l *changeLines) addPartition(code int16, c audit.Change, partition int32, format string, args ...any) {
	result, changed := auditResult(code)
	if !changed {
		return
	}
	item := fmt.Sprintf("partition %s-%d", c.Topic, partition) + fmt.Sprintf(format, args...)
	line := l.byTopic[c.Topic]
	switch {
	case line == nil:
		c.Item = item
		line = &changeLine{Change: c}
		l.lines = append(l.lines, line)
		if l.byTopic == nil {
			l.byTopic = map[string]*changeLine{}
		}
		l.byTopic[c.Topic] = line
	case len(line.Item)+len(item) > joinedItemsBytesMax:
		line.moreItems++
	default:
		line.Item += "; " + item
	}
	if !slices.Contains(line.results, result) {
		line.results = append(line.results, result)
	}
}

// destructiveAPIs delete records or offsets.
var destructiveAPIs = []kmsg.Key{
	kmsg.DeleteTopics, kmsg.DeleteRecords, kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.DeleteShareGroupOffsets,
}

// writeChangeLines writes lines to the audit log, as changes by the caller of c.
func (h *Handler) writeChangeLines(c call, lines *changeLines) {
	for _, line := range lines.lines {
		rights := h.rights(c)
		change := line.Change
		change.API = rights.API
		change.Destructive = change.Destructive || slices.Contains(destructiveAPIs, kmsg.Key(c.Key))
		change.ClientID = string(c.ClientID)
		change.Result = strings.Join(line.results, ",")
		if line.moreItems > 0 {
			change.Item += "; " + textfile.AndMore(line.moreItems)
		}
		h.cfg.Audit.Change(rights.Caller, change)
	}
}
