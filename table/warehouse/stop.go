package warehouse

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// stopRecord is the JSON of stoppedProperty. The offsets void it once any writer has moved the table, even one of a
// release that does not know the property.
type stopRecord struct {
	Reason  string  `json:"reason"`
	Offsets []int64 `json:"offsets"`
}

// StopReason returns why a writer has stopped at the table's position, or "".
func (t *Table) StopReason() string {
	var stop stopRecord
	_ = json.Unmarshal([]byte(t.meta.Properties()[stoppedProperty]), &stop) // most tables lack the property
	if !slices.Equal(stop.Offsets, t.position.Offsets) {
		return ""
	}
	return stop.Reason
}

// SetStopReason stores why the writer stops. It commits nothing for a service that restarts into the same stop.
func (t *Table) SetStopReason(ctx context.Context, reason string) error {
	if t.StopReason() == reason {
		return nil
	}
	text, _ := json.Marshal(stopRecord{reason, t.position.Offsets}) // only strings and numbers
	return t.commitAndLoad(ctx, table.NewSetPropertiesUpdate(iceberg.Properties{stoppedProperty: string(text)}))
}

// ClearStopReason removes any stored reason, and then loads the table.
func (t *Table) ClearStopReason(ctx context.Context) error {
	if t.meta.Properties()[stoppedProperty] == "" {
		return nil
	}
	return t.commitAndLoad(ctx, table.NewRemovePropertiesUpdate([]string{stoppedProperty}))
}
