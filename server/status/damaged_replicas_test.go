package status

import (
	"errors"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/replicas"
)

func TestDamageRemedyLosesLeast(t *testing.T) {
	type damage = replicas.DamageReport
	const (
		salvage = "segment salvage '/my logs/20.log' --execute"
		trim    = "topic trim t --partition 0 --before 30 --execute"
		cancel  = "topic reassign t --partition 0 --cancel"
		alone   = "topic reassign t --partition 0 --replicas 1"
	)
	moving := func(d *damage) { d.OnlyOriginal, d.Others.Lacking = true, ids{2} }
	unconfirmed := func(d *damage) { d.Obstacle, d.Others.InSync = replicas.ErrCopyUnconfirmed, ids{2} }
	withTxns := func(d *damage) { d.Costs.HasTxns = true }
	stopped := func(d *damage) { d.Others.Silent = ids{3} }
	type changes = []func(*damage)
	for name, c := range map[string]struct {
		changes  changes
		says     string
		commands []string
	}{
		"a sole replica": {nil, "30 offsets, with 20 in the tier. A salvage loses only 10 offsets. So", []string{salvage}},
		"compaction":     {changes{func(d *damage) { d.Costs.Compacted = true }}, "keys can return", []string{salvage}},
		"transactions":   {changes{withTxns}, "30 offsets, with 20 in the tier.", []string{trim}},
		"equal losses":   {changes{func(d *damage) { d.Costs.Salvage = 30 }}, "So run", []string{trim}},
		"a move":         {changes{moving}, "repeat the move", []string{cancel, salvage}},
		"a drain": {
			changes{moving, func(d *damage) { d.Drained = true }},
			"repeat the move",
			[]string{"cluster drain 1 --cancel", cancel, salvage},
		},
		"a rebalance": {
			changes{moving, func(d *damage) { d.Rebalancing = true }},
			"repeat the move",
			[]string{"cluster rebalance --cancel", cancel, salvage},
		},
		"a move with transactions": {changes{moving, withTxns}, "So run", []string{trim}},
		"a move that passed the block earlier": {
			changes{func(d *damage) { d.OnlyOriginal, d.Others.CatchingUp = true, ids{2} }}, "Give up no records", nil,
		},
		"a replica on an empty disk": {
			changes{func(d *damage) { d.Others.Lacking = ids{2} }}, "add the other replicas back", []string{alone, salvage},
		},
		"a stopped broker":                  {changes{stopped}, "Only if that copy is gone for good", []string{alone}},
		"a stopped broker and transactions": {changes{stopped, withTxns}, "start its broker", []string{alone}},
		"a stopped broker beside one in sync": {
			changes{stopped, unconfirmed}, "start its broker", []string{alone + ",2"},
		},
		"all may be damaged": {changes{unconfirmed}, "Only if no replica is sound", []string{alone, salvage}},
		"all may be damaged, with transactions": {
			changes{unconfirmed, withTxns}, "Only if no replica is sound", []string{trim},
		},
		"all may be damaged, and the store has the whole log": {
			changes{unconfirmed, withTxns, func(d *damage) { d.Costs.BackedUp = true }},
			"the store has a copy",
			[]string{"tier verify", alone},
		},
		"a full disk delays the healing": {
			changes{func(d *damage) { d.Obstacle, d.Others.InSync = partition.ErrDiskFull, ids{2} }}, "Give up no records", nil,
		},
		"a follower": {changes{func(d *damage) { d.Follows = true }}, "Give up no records", nil},
	} {
		d := damage{
			Topic:      "t",
			Broker:     1,
			TrimBefore: 30,
			Deletes:    true,
			Costs:      partition.DamageCosts{Trim: 30, TrimInTier: 20, Salvage: 10, Files: []string{"/my logs/20.log"}},
			Obstacle:   errors.New("no other replica is in sync"),
		}
		for _, change := range c.changes {
			change(&d)
		}
		text := damageRemedy(d)
		require.Contains(t, text, c.says, name)
		var commands []string
		for _, match := range regexp.MustCompile("`strandline (.*?)`").FindAllStringSubmatch(text, -1) {
			commands = append(commands, match[1])
		}
		require.Equal(t, c.commands, commands, name)
	}
}

func TestDamageRemedyNamesTheSoundRecordsThatItGivesUp(t *testing.T) {
	d := replicas.DamageReport{
		Topic:      "t",
		Damage:     []partition.Damage{{From: 5, To: 10}},
		TrimBefore: 30,
		Obstacle:   errors.New("no other replica is in sync"),
	}
	require.Contains(t, damageRemedy(d), "Offsets 10 to 29 are readable")
	d.TrimBefore = 10
	require.NotContains(t, damageRemedy(d), "readable")
}

func TestAReadErrorGetsARestartBeforeAnyLoss(t *testing.T) {
	d := replicas.DamageReport{
		Topic:    "t",
		Damage:   []partition.Damage{{From: 0, To: 1}, {From: 5, To: 6}},
		Obstacle: errors.New("no other replica is in sync"),
	}
	require.NotContains(t, damageRemedy(d), "first", "a restart does not mend wrong bytes")
	d.Damage[1].Unreadable = true
	require.Regexp(t, "restart this broker first.*give up records", damageRemedy(d))
}
