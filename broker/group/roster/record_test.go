package roster

import (
	"encoding/hex"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

const ordersHex = "01000000000000000000000000000000"

func fromHex(t *testing.T, text string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	require.NoError(t, err)
	return b
}

func TestStoredBytes(t *testing.T) {
	for _, c := range []struct {
		kind  group.RecordType
		value RecordValue
		bytes string
	}{
		{testTypes.Group, Epoch{Epoch: 7}, "0000 00000007 00"},
		{testTypes.Group, Epoch{Epoch: 7, Hash: 1 << 63}, "0000 00000007 010008 8000000000000000"},
		{testTypes.Target, Target{Epoch: 7}, "0000 00000007 00"},
		{testTypes.Target, Target{Epoch: 7, At: time.UnixMilli(9)}, "0000 00000007 010008 0000000000000009"},
		{
			testTypes.TargetMember,
			TargetMember{Assignment{orders: {1, 2}}},
			"0000 02" + ordersHex + "03 00000001 00000002 00 00",
		},
		{
			testTypes.Current,
			CurrentAssignment{
				Epoch:    7,
				Previous: 6,
				State:    UnrevokedPartitions,
				Assigned: PartitionEpochs{},
				Revoking: held(epochs{2: 5}),
			},
			"0000 00000007 00000006 01 01 02" + ordersHex + "02 00000002 010005 02 00000005 00",
		},
	} {
		b := fromHex(t, c.bytes)
		require.Equal(t, b, c.value.Encode())
		got, err := decodeValue(c.kind, b)
		require.NoError(t, err)
		require.Equal(t, c.value, got)
		for n := range len(b) {
			_, err := decodeValue(c.kind, b[:n])
			require.ErrorIs(t, err, group.ErrMalformedRecord, "%d bytes of %s", n, c.bytes)
		}
	}
}

// The value has an unknown state, an unknown tag, and no assignment epochs.
func TestAValueOfAnotherReleaseIsRead(t *testing.T) {
	got, err := decodeValue(testTypes.Current,
		fromHex(t, "0000 00000007 00000006 09 02"+ordersHex+"02 00000002 010501ff 01 00"))
	require.NoError(t, err)
	require.Equal(t, CurrentAssignment{
		Epoch:    7,
		Previous: 6,
		State:    Unknown,
		Assigned: held(epochs{2: 7}),
		Revoking: PartitionEpochs{},
	}, got)
}

func TestReplayRefusesWhatItCannotRead(t *testing.T) {
	for name, c := range map[string]struct {
		group string
		kind  group.RecordType
		bytes string
		err   error
	}{
		"later version": {"g", testTypes.Group, "0001 00000007 00", group.ErrUnknownRecord},
		"another kind":  {"g", group.ShareGroupMetadataRecord, "0000 00000007 00", group.ErrUnknownRecord},
		"another group": {"h", testTypes.Group, "0000 00000007 00", group.ErrMalformedRecord},
		"short tag":     {"g", testTypes.Group, "0000 00000007 010001 00", group.ErrMalformedRecord},
		"null array":    {"g", testTypes.TargetMember, "0000 00 00", group.ErrMalformedRecord},
		"huge array":    {"g", testTypes.TargetMember, "0000 ffffffff07 00", group.ErrMalformedRecord},
	} {
		g := newGroup()
		record := group.Record{Key: group.RecordKey{Type: c.kind, Group: c.group}.Append(nil), Value: fromHex(t, c.bytes)}
		assert.ErrorIs(t, g.Replay([]group.Record{record}, decodeValue, g.apply), c.err, name)
	}
}

func TestStoredTimeoutsDoNotOverflow(t *testing.T) {
	for in, want := range map[time.Duration]time.Duration{
		-1:            NoTimeout,
		time.Second:   time.Second,
		math.MaxInt64: math.MaxInt32 * time.Millisecond,
	} {
		require.Equal(t, want, FromMillis(ToMillis(in)))
	}
}
