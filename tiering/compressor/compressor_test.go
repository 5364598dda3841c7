package compressor

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
	"strandline/tiering/rangecache"
	"strandline/tiering/segmentobject"
)

// world is a Compressor with one slot.
type world struct {
	*Compressor
	t       *testing.T
	disk    *disktest.Fault
	diskLow bool
}

func newWorld(t *testing.T, reservedBytes int64) *world {
	w := &world{t: t, disk: disktest.NewFault(disktest.NewCrash(1), nil)}
	cache, err := rangecache.Open(
		rangecache.Config{FS: w.disk, Dir: "/c", LimitBytes: 1 << 30, ReservedBytes: reservedBytes},
	)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cache.Close()) })
	w.Compressor = New(Config{
		NewSpool: func() *rangecache.Spool { return cache.NewSpool(func(int64) {}) },
		DiskLow:  func() bool { return w.diskLow },
		Logger:   slog.New(slog.DiscardHandler),
	})
	w.slots.taken = make(chan struct{}, 1)
	return w
}

// jobOf makes an object of which each 10,000 bytes begin with some random ones.
func jobOf(t *testing.T, size, randomBytes int) Job {
	value, random := make([]byte, size), rand.NewChaCha8([32]byte{})
	for at := 0; at < size; at += 10_000 {
		_, _ = random.Read(value[at:][:randomBytes])
	}
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(1, nil, value)
	batch := b.Build()
	object, err := segmentobject.Build(t.Context(), segmentobject.Source{
		TopicName: "t",
		Topic:     cluster.TopicID{1},
		End:       1,
		Batches:   bytes.NewReader(batch),
		Bytes:     int64(len(batch)),
	})
	require.NoError(t, err)
	return Job{Object: object, Settings: config.Topic{TierCompressed: true, TierCopyMaxLag: time.Hour}}
}

// expect requires that a job stays plain for a reason, or is compressed if that is "". It returns the time taken.
func (w *world) expect(job Job, reason Reason) time.Duration {
	w.t.Helper()
	w.skipped.Reset()
	began := time.Now()
	object, release, err := w.Apply(w.t.Context(), job)
	require.NoError(w.t, err)
	release()
	require.Equal(w.t, reason == "", object.Summary().Compressed())
	require.Equal(w.t, reason != "", w.skipped.Delete(prometheus.Labels{"reason": string(reason)}), "the metric")
	return time.Since(began)
}

func TestUrgentObjectsStayPlain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, job := newWorld(t, 1), jobOf(t, 10_000, 10)
		w.expect(jobOf(t, 10_000, 9500), Incompressible)
		w.expect(Job{Object: job.Object, Settings: job.Settings, Backlog: true}, Backlog)
		w.expect(Job{Object: job.Object, Settings: job.Settings, Urgent: func() bool { return true }}, Urgent)
		w.Suspend()
		w.expect(job, Urgent)
		time.Sleep(suspension)
		w.expect(job, "")
		w.diskLow = true
		w.expect(job, Urgent)
	})
}

func TestTheWaitForAnEncoderEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, job := newWorld(t, 1), jobOf(t, 10_000, 10)
		require.True(t, w.slots.takeFree())
		time.AfterFunc(time.Second, w.Suspend)
		require.Less(t, w.expect(job, Urgent), 2*time.Second)
		time.Sleep(suspension)
		hasty := job
		hasty.Settings.TierCopyMaxLag = 40 * time.Second
		require.Less(t, w.expect(hasty, Backlog), 11*time.Second)
		require.Less(t, w.expect(job, Backlog), busyMax)
		require.Zero(t, w.expect(job, Backlog), "nothing waits for overloaded encoders")
		w.slots.release()
		w.expect(job, "")

		time.Sleep(overloadPeriod)
		require.True(t, w.slots.takeFree())
		time.AfterFunc(time.Second, w.slots.release)
		require.Equal(t, time.Second, w.expect(job, ""))
	})
}

func TestAPatientJobOutlastsABusyEncoder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, prompt := newWorld(t, 1), jobOf(t, 10_000, 10)
		patient := prompt
		patient.PatientUntil = time.Now().Add(10 * time.Minute)
		ahead := w.line.join()
		time.AfterFunc(5*time.Minute, func() { w.line.leave(ahead) })
		require.Zero(t, w.expect(prompt, ""), "no other job waits for a patient one")
		require.Equal(t, 5*time.Minute, w.expect(patient, ""))

		require.True(t, w.slots.takeFree())
		time.AfterFunc(time.Second, w.Suspend)
		require.Less(t, w.expect(patient, Urgent), 2*time.Second)
		time.Sleep(suspension)
		w.expect(patient, Backlog)
		require.WithinDuration(t, patient.PatientUntil, time.Now(), time.Second)
		w.slots.release()
		w.expect(patient, "")
	})
}

func TestAPatientJobPausesForAnother(t *testing.T) {
	job := jobOf(t, 7_000_000, 7000)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		takeSlot := sync.OnceFunc(func() {
			w.slots.takeFree()
			time.AfterFunc(3*time.Minute, w.slots.release)
		})
		w.disk.SetInjector(func(disktest.Op) error { // the job is half done when it first needs the disk
			takeSlot()
			return nil
		})
		job.PatientUntil = time.Now().Add(10 * time.Minute)
		require.GreaterOrEqual(t, w.expect(job, ""), 3*time.Minute)
	})
}

func TestABadScratchDiskHoldsNothingUp(t *testing.T) {
	large, small := jobOf(t, 7_000_000, 7000), jobOf(t, 10_000, 10)
	synctest.Test(t, func(t *testing.T) {
		newWorld(t, 1<<62).expect(large, Scratch)
		w := newWorld(t, 1)
		w.disk.SetInjector(func(disktest.Op) error { return syscall.ENOSPC })
		w.expect(large, Scratch)
		for _, kind := range []disktest.OpKind{disktest.OpUsage, disktest.OpCreate, disktest.OpWriteAt, disktest.OpReadAt} {
			recovered := make(chan struct{})
			w.disk.SetInjector(func(op disktest.Op) error {
				if op.Kind == kind {
					<-recovered
				}
				return nil
			})
			require.Less(t, w.expect(large, Scratch), 4*time.Second, kind)
			require.Zero(t, w.expect(small, ""))
			close(recovered)
			synctest.Wait()
		}
		w.expect(large, "")
	})
}

func TestTheScratchFileLastsUntilTheRelease(t *testing.T) {
	job := jobOf(t, 7_000_000, 7000)
	synctest.Test(t, func(t *testing.T) {
		object, release, err := newWorld(t, 1).Apply(t.Context(), job)
		require.NoError(t, err)
		endOfLastFrame := object.Summary().IndexPosition - 1
		_, err = object.ReadAt(make([]byte, 1), endOfLastFrame)
		require.NoError(t, err)
		release()
		_, err = object.ReadAt(make([]byte, 1), endOfLastFrame)
		require.ErrorIs(t, err, rangecache.ErrSpool)
	})
}
