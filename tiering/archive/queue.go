package archive

import "slices"

// taskQueue decides which partition gets a worker next (A12). It is not safe for concurrent use.
type taskQueue struct {
	workers int
	// patient has the waiting tasks whose uploads may wait long for an encoder, and prompt the others, oldest first.
	patient, prompt []*partitionTask
	running         int
	// lent counts the running patient tasks that are in the compressor. A prompt task may start in the place of each.
	lent int
	// patientIsNext makes the two kinds take turns at the free workers.
	patientIsNext bool
}

func (q *taskQueue) push(t *partitionTask, patient bool) {
	if patient {
		q.patient = append(q.patient, t)
	} else {
		q.prompt = append(q.prompt, t)
	}
}

// makePrompt moves a task, if it waits among the patient ones.
func (q *taskQueue) makePrompt(t *partitionTask) {
	if i := slices.Index(q.patient, t); i >= 0 {
		q.patient = slices.Delete(q.patient, i, i+1)
		q.prompt = append(q.prompt, t)
	}
}

// start returns a task that may start now, and counts it as running. It returns nil if there is none.
func (q *taskQueue) start() *partitionTask {
	free := q.workers - q.running
	var from *[]*partitionTask
	switch {
	case free > 0 && len(q.patient) > 0 && (q.patientIsNext || len(q.prompt) == 0):
		from = &q.patient
	case free+q.lent > 0 && len(q.prompt) > 0:
		from = &q.prompt
	default:
		return nil
	}
	t := (*from)[0]
	*from = (*from)[1:]
	q.patientIsNext = from == &q.prompt
	q.running++
	return t
}

// contended reports whether more tasks wait than free workers can take.
func (q *taskQueue) contended() bool { return q.running+len(q.patient)+len(q.prompt) > q.workers }
