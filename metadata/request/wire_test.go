package request

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

var update = flag.Bool("update", false, "rewrite testdata/wire.golden")

// fill sets every part of v to a value that is not zero.
func fill(t testing.TB, v reflect.Value) reflect.Value {
	switch typ := v.Type(); {
	case typ == timeType:
		v.Set(reflect.ValueOf(time.Unix(1700000000, 5)))
	case v.CanInt():
		v.SetInt(math.MaxInt64 >> (64 - typ.Bits()))
	case v.CanUint():
		v.SetUint(math.MaxUint64)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("s")
	case v.Kind() == reflect.Interface:
		v.Set(reflect.ValueOf(Refuse(ErrTopicExists, "why")))
	case v.Kind() == reflect.Array:
		fill(t, v.Index(v.Len()-1))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, sample(t, typ.Elem())))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(typ))
		v.SetMapIndex(sample(t, typ.Key()), sample(t, typ.Elem()))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(t, field)
		}
	default:
		t.Fatalf("%s has no wire form", typ)
	}
	return v
}

func sample(t testing.TB, typ reflect.Type) reflect.Value { return fill(t, reflect.New(typ).Elem()) }

func roundTrip(t testing.TB, types map[string]reflect.Type, want Reply) string {
	data, err := encodeEnvelope(types, want.Result, want.Err)
	require.NoError(t, err)
	got, err := decodeEnvelope(types, data)
	require.NoError(t, err)
	require.Equal(t, want, got)
	return string(data)
}

func samples(t testing.TB) (lines []string) {
	for _, types := range []map[string]reflect.Type{requestTypes, resultTypes} {
		for _, name := range slices.Sorted(maps.Keys(types)) {
			roundTrip(t, types, Reply{Result: reflect.Zero(types[name]).Interface()})
			lines = append(lines, roundTrip(t, types, Reply{Result: sample(t, types[name]).Interface()}))
		}
	}
	for _, s := range sentinelErrors {
		lines = append(lines, roundTrip(t, resultTypes, Reply{Err: Refuse(s.err, "%v", s.err)}))
	}
	return append(lines,
		roundTrip(t, resultTypes, Reply{}),
		roundTrip(t, resultTypes, Reply{
			Result: Outcomes{Errs: []error{nil, &Error{}, Refuse(ErrInvalidTopicName, "\xff")}},
		}),
		roundTrip(t, requestTypes, Reply{Result: CreateTopics{Topics: []NewTopic{
			{Name: "\xc3\x28", Partitions: -1, Configs: map[string]string{"\xfe": ""}},
			{Assignment: [][]cluster.BrokerID{nil, {}, {0}}, Configs: map[string]string{}},
		}}}))
}

func TestWireFormIsStable(t *testing.T) {
	const name = "testdata/wire.golden"
	got := strings.Join(samples(t), "\n") + "\n"
	if *update {
		require.NoError(t, os.WriteFile(name, []byte(got), 0o644))
	}
	want, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, string(want), got, "run with -update after an addition; any other change breaks rolling upgrades")
}

func TestEverythingHasAWireForm(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	var source string
	for _, name := range files {
		if !strings.HasPrefix(name, "wire") {
			b, err := os.ReadFile(name)
			require.NoError(t, err)
			source += string(b)
		}
	}
	declared := func(pattern string) (names []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(strings.ReplaceAll(source, "\n//", ""), -1) {
			names = append(names, m[1])
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	var kinds []string
	for _, s := range sentinelErrors {
		kinds = append(kinds, s.name)
	}
	require.ElementsMatch(t, declared(`\bErr(\w+) += `), kinds)
	require.Equal(t, declared(`(\w+)\) isRequest`), slices.Sorted(maps.Keys(requestTypes)))
	require.Equal(t, declared(`answer is an? ([A-Z]\w+)`), slices.Sorted(maps.Keys(resultTypes)))
}

func TestWrappedErrorsKeepTextAndSentinels(t *testing.T) {
	sent := fmt.Errorf("%w: %w: %w", ErrBrokersPending, ErrInvalidReplicas, errors.New("detail"))
	data, err := EncodeReply(Reply{Err: sent})
	require.NoError(t, err)
	got, err := DecodeReply(data)
	require.NoError(t, err)
	require.EqualError(t, got.Err, sent.Error())
	require.ErrorIs(t, got.Err, ErrBrokersPending)
	require.ErrorIs(t, got.Err, ErrInvalidReplicas)
}

func TestMessagesOfANewerVersion(t *testing.T) {
	req, err := Decode([]byte(`{"type":"UnregisterBroker","value":{"Broker":3,"Later":[1]}}`))
	require.NoError(t, err)
	require.Equal(t, UnregisterBroker{Broker: 3}, req)
	_, err = Decode([]byte(`{"type":"Later"}`))
	require.ErrorContains(t, err, "upgrade")
	reply, err := DecodeReply([]byte(`{"error":{"Kinds":["Later"],"Message":"no"}}`))
	require.NoError(t, err)
	require.EqualError(t, reply.Err, "no")
}

func FuzzWire(f *testing.F) {
	for _, line := range samples(f) {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if req, err := Decode(data); err == nil {
			roundTrip(t, requestTypes, Reply{Result: req})
		}
		if reply, err := DecodeReply(data); err == nil {
			roundTrip(t, resultTypes, reply)
		}
	})
}
