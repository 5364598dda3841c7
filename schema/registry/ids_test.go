package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// world is a registry with its log, of which the store has a prefix.
type world struct {
	t     testing.TB
	log   [][]byte
	state *State
	tier  IDContext
}

func newWorld(t testing.TB) *world { return &world{t: t, state: New(), tier: IDContext{Tiered: true}} }

func (w *world) change(c Change) (Outcome, error) {
	for {
		d, err := w.state.Decide(c, w.tier)
		if err == nil && d.Record != nil {
			value, _ := json.Marshal(d.Record)
			require.NoError(w.t, w.state.Apply(cluster.Offset(len(w.log)), value))
			w.log, w.tier.LastID = append(w.log, value), max(w.tier.LastID, d.Record.ID)
		}
		if err != nil || !d.Again {
			return d.Outcome, err
		}
	}
}

func (w *world) upload() { w.tier.Stored = cluster.Offset(len(w.log)) }

func (w *world) replay() {
	w.state = New()
	for offset, value := range w.log {
		require.NoError(w.t, w.state.Apply(cluster.Offset(offset), value))
	}
}

// lose keeps only what the store has.
func (w *world) lose() {
	w.log, w.tier.LocalStart, w.tier.LastID = w.log[:w.tier.Stored], w.tier.Stored, 0
	w.replay()
}

func numbered(n int) Change {
	return Change{
		Op:      Register,
		Subject: fmt.Sprint("s", n),
		Schema:  Schema{Text: fmt.Sprintf(`{"type":"fixed","name":"f","size":%d}`, n+1)},
	}
}

func TestAnIDNeverGetsASecondMeaning(t *testing.T) {
	for seed := range uint64(50) {
		w, rng, meanings := newWorld(t), rand.New(rand.NewPCG(seed, 0)), map[int]string{}
		for range 400 {
			c := numbered(rng.IntN(60))
			switch rng.IntN(12) {
			case 0, 1:
				w.upload()
			case 2:
				w.lose()
			case 3: // an unclean election
				w.log = w.log[:max(int(w.tier.Stored), len(w.log)-rng.IntN(4))]
				w.replay()
			case 4:
				_, _ = w.change(Change{Op: DeleteSubject, Subject: c.Subject})
				_, _ = w.change(Change{Op: DeleteSubject, Subject: c.Subject, Permanent: true})
			default:
				out, err := w.change(c)
				if errors.Is(err, ErrReservationNotStored) {
					continue
				}
				require.NoError(t, err)
				if former, used := meanings[out.ID]; used {
					require.Equal(t, former, c.Schema.Text, "seed %d, id %d", seed, out.ID)
				}
				meanings[out.ID] = c.Schema.Text
			}
		}
		require.Greater(t, len(meanings), 30, "seed %d", seed)
	}
}

func TestRegistrationsGoOnWhileTheStoreIsDown(t *testing.T) {
	w := newWorld(t)
	_, err := w.change(numbered(0))
	require.ErrorIs(t, err, ErrReservationNotStored)
	w.upload()
	for n := range 2 * reservedIDsAhead {
		out, err := w.change(numbered(n))
		require.NoError(t, err)
		require.Equal(t, n+1, out.ID)
	}
	_, err = w.change(numbered(2 * reservedIDsAhead))
	require.ErrorIs(t, err, ErrReservationNotStored)
}

func TestAnImportedIDIsReservedToo(t *testing.T) {
	w, c := newWorld(t), numbered(0)
	_, err := w.change(Change{Op: SetMode, Subject: c.Subject, Settings: Settings{Mode: Import}})
	require.NoError(t, err)
	c.ID = 100_000
	_, err = w.change(c)
	require.ErrorIs(t, err, ErrReservationNotStored)
	w.upload()
	_, err = w.change(c)
	require.NoError(t, err)
	w.lose()
	_, err = w.change(numbered(1))
	require.ErrorIs(t, err, ErrReservationNotStored)
	w.upload()
	out, err := w.change(numbered(1))
	require.NoError(t, err)
	require.Greater(t, out.ID, c.ID)
}

func TestAnImportSkipsIDsOnce(t *testing.T) {
	w := newWorld(t)
	nextIDAfterImport := func(sourceLastID, n int) int {
		_, err := w.change(Change{Op: SetMode, Subject: "a", Settings: Settings{Mode: Import}, SourceLastID: sourceLastID})
		require.NoError(t, err)
		w.upload()
		out, err := w.change(numbered(n))
		require.NoError(t, err)
		return out.ID
	}
	require.Equal(t, 1008, nextIDAfterImport(7, 0))
	require.Equal(t, 1009, nextIDAfterImport(7, 1))
	w.lose()
	require.Greater(t, nextIDAfterImport(9, 2), 3000, "any reserved id may have been used")
}

// The records of FORMAT.md, as the first release with a registry wrote them.
func TestStoredRecordsReplay(t *testing.T) {
	w := newWorld(t)
	for _, value := range []string{
		`{"kind":"reserve","limit":2001}`,
		`{"kind":"version","subject":"a","version":1,"id":1,"schema":{"schemaType":"AVRO","schema":"\"int\""}}`,
		`{"kind":"version","subject":"b","version":1,"id":2,"schema":{"schemaType":"AVRO","schema":"\"long\"","references":[{"name":"n","subject":"a","version":1,"id":1}]}}`,
		`{"kind":"version","subject":"b","version":2,"id":1,"schema":{"schemaType":"AVRO","schema":"\"int\""}}`,
		`{"kind":"delete","subject":"b","drops":[1,2]}`,
		`{"kind":"purge","subject":"b","drops":[2]}`,
		`{"kind":"settings","subject":"a","settings":{"compatibility":"FULL","mode":"READONLY"}}`,
		`{"kind":"reserve","first":2001,"limit":4001}`,
	} {
		w.log = append(w.log, []byte(value))
	}
	w.replay()
	w.upload()
	require.Equal(t, []Version{{"b", 1, 2, true}}, w.state.Referrers(Version{"a", 1, 1, false}, true))
	require.Equal(t, []Version{{"a", 1, 1, false}}, w.state.VersionsWithID(1, true))
	require.Equal(t, Settings{Level: "FULL", Mode: readOnly}, w.state.EffectiveSettings("a"))
	out, err := w.change(numbered(0))
	require.NoError(t, err)
	require.Equal(t, 2001, out.ID)
	require.ErrorContains(t, w.state.Apply(9, []byte(`{"kind":"later"}`)), "upgrade this broker")
}

func BenchmarkReplayOf10000Schemas(b *testing.B) {
	w := newWorld(b)
	w.tier.Tiered = false
	for n := range 10_000 {
		c := numbered(n)
		c.Schema.Text = fmt.Sprintf(`{"type":"fixed","name":"f","size":%d,"doc":"%01000d"}`, n+1, 0)
		_, err := w.change(c)
		require.NoError(b, err)
	}
	for b.Loop() {
		w.replay()
	}
}
