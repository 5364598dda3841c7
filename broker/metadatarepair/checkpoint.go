package metadatarepair

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/image"
)

const (
	checkpointName = "metadata-checkpoint"
	// checkpointEvery is the shortest time between two checkpoints.
	checkpointEvery = 200 * time.Millisecond
	// checkpointPausePerTopic is added to checkpointEvery for each topic, to bound the bytes written per second.
	checkpointPausePerTopic = time.Millisecond
)

// checkpoint is the copy of the metadata that is kept beside the logs.
type checkpoint struct {
	Repairs        uint64                                 `json:"repairs"`
	Index          uint64                                 `json:"index"`
	NextProducerID cluster.ProducerID                     `json:"nextProducerId"`
	Topics         []checkpointTopic                      `json:"topics"`
	Defaults       map[cluster.BrokerID]map[string]string `json:"defaults"`
}

type checkpointTopic struct {
	ID              topicID             `json:"id"`
	Name            string              `json:"name"`
	Partitions      int32               `json:"partitions"`
	Configs         map[string]string   `json:"configs,omitempty"`
	TieredByDefault bool                `json:"tieredByDefault,omitempty"`
	LeaderEpoch     cluster.LeaderEpoch `json:"leaderEpoch"`
	// guessed is set if the topic was found only as log folders, so its configs are unknown.
	guessed bool
}

// topicID is a topic id in Kafka's text form.
type topicID struct{ cluster.TopicID }

func (id topicID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

func (id *topicID) UnmarshalText(text []byte) error {
	u, err := cluster.ParseUUID(string(text))
	id.TopicID = cluster.TopicID(u)
	return err
}

// isLogConfigKey selects the broker configs that decide which records are kept.
// Other configs may hold secrets and stay out of the log directories.
func isLogConfigKey(key, _ string) bool { return strings.HasPrefix(key, "log.") }

func checkpointOf(img *image.Image, self cluster.BrokerID) checkpoint {
	c := checkpoint{
		Index:          img.Index(),
		NextProducerID: img.NextProducerID(),
		Defaults:       map[cluster.BrokerID]map[string]string{},
	}
	for t := range img.Topics() {
		one := checkpointTopic{
			ID:              topicID{t.ID},
			Name:            t.Name,
			Partitions:      int32(len(t.Partitions)),
			Configs:         t.Configs,
			TieredByDefault: t.TieredByDefault,
		}
		for _, p := range t.Partitions {
			one.LeaderEpoch = max(one.LeaderEpoch, p.LeaderEpoch)
		}
		c.Topics = append(c.Topics, one)
	}
	for _, id := range []cluster.BrokerID{cluster.NoBroker, self} {
		c.Defaults[id] = maps.Clone(img.BrokerConfig(id))
		maps.DeleteFunc(c.Defaults[id], func(k, v string) bool { return !isLogConfigKey(k, v) })
	}
	return c
}

func checksumLine(body []byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}

// readCheckpoint returns the newest intact checkpoint, or the zero value. damage names
// the files that exist and cannot be used.
func readCheckpoint(fs disk.FS, dirs []string) (newest checkpoint, damage error) {
	for _, dir := range dirs {
		name := path.Join(dir, checkpointName)
		data, err := disk.ReadFile(fs, name)
		sum, body, _ := bytes.Cut(data, []byte("\n"))
		var c checkpoint
		if err == nil && (string(sum) != checksumLine(body) || json.Unmarshal(body, &c) != nil) {
			err = fmt.Errorf("%s is damaged", name)
		}
		if err != nil {
			if !errors.Is(err, os.ErrNotExist) {
				damage = errors.Join(damage, err)
			}
			continue
		}
		if cmp.Or(cmp.Compare(c.Repairs, newest.Repairs), cmp.Compare(c.Index, newest.Index)) > 0 {
			newest = c
		}
	}
	return newest, damage
}

func (r *Repairer) writeCheckpoint(img *image.Image, dirs ...string) error {
	c := checkpointOf(img, r.self())
	c.Repairs = r.saved.Repairs
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	data := append([]byte(checksumLine(body)+"\n"), body...)
	for _, dir := range dirs {
		err = errors.Join(err, disk.WriteFileAtomic(r.cfg.FS, path.Join(dir, checkpointName), data))
	}
	return err
}

// Checkpointer keeps the checkpoint in the log directories up to date.
type Checkpointer struct {
	stop func()
	done sync.WaitGroup
}

// StartCheckpointer starts a Checkpointer. Run must have succeeded.
func (r *Repairer) StartCheckpointer() *Checkpointer {
	r.survey, r.saved.Topics = logdir.Inventory{}, nil // the Checkpointer keeps r alive
	stop := make(chan struct{})
	c := &Checkpointer{stop: sync.OnceFunc(func() { close(stop) })}
	written, failing := map[string]uint64{}, map[string]bool{}
	update := func() (pause time.Duration) {
		img := r.cfg.Metadata.Image()
		pause = checkpointEvery
		for _, dir := range r.cfg.Broker.LogDirs {
			if img.Index() == written[dir] {
				continue
			}
			pause = checkpointEvery + time.Duration(img.TopicCount())*checkpointPausePerTopic
			err := r.writeCheckpoint(img, dir)
			if err == nil {
				written[dir] = img.Index()
			} else if !failing[dir] {
				const message = "the metadata checkpoint could not be written and is tried again; until then, a restore of metadata.log.dir may miss changes of topics"
				r.cfg.Logger.Warn(message, "file", path.Join(dir, checkpointName), "err", err)
			}
			failing[dir] = err != nil
		}
		return pause
	}
	pause := update()
	c.done.Go(func() {
		for {
			select {
			case <-time.After(pause):
				pause = update()
			case <-stop:
				update()
				return
			}
		}
	})
	return c
}

// Close writes a last checkpoint and ends the goroutine. It is idempotent.
func (c *Checkpointer) Close() {
	c.stop()
	c.done.Wait()
}
