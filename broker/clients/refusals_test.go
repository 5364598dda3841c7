package clients

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAClientKeepsItsLastRefusalOfEachAPIForAnHour(t *testing.T) {
	table, start := NewTable(), time.Unix(1e9, 0)
	produce := Refusal{Client: Identity{ClientID: "shipper"}, API: "Produce", At: start}
	fetch := Refusal{Client: produce.Client, API: "Fetch", At: start}
	table.NoteRefusal(fetch)
	for range 2 * refusalsMax {
		produce.At = produce.At.Add(time.Second)
		table.NoteRefusal(produce)
	}
	require.Equal(t, []Refusal{fetch, produce}, table.Refusals(start.Add(time.Hour)))
	require.Equal(t, []Refusal{produce}, table.Refusals(start.Add(time.Hour+time.Second)))
}

func TestTheOldestRefusalGivesWay(t *testing.T) {
	table, now := NewTable(), time.Unix(1e9, 0)
	for i := range refusalsMax + 2 {
		table.NoteRefusal(Refusal{Client: Identity{ClientID: strconv.Itoa(i)}, At: now})
	}
	kept := table.Refusals(now)
	require.Len(t, kept, refusalsMax)
	require.Equal(t, "2", kept[0].Client.ClientID)
}
