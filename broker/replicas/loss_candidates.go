package replicas

import (
	"strandline/internal/cluster"
	"strandline/metadata/longestlog"
)

// DescribeLogs answers the controller's questions before an election. It leaves out the replicas that are not open yet
// or have an older role; the controller asks again.
func (m *Manager) DescribeLogs(query longestlog.Query) (answers []longestlog.Answer) {
	if int64(query.BrokerEpoch) != m.epoch.Load() {
		return nil
	}
	for _, q := range query.Questions {
		if log, ok := m.describeLog(q); ok {
			answers = append(answers, longestlog.Answer{Question: q, Log: log})
		}
	}
	return answers
}

func (m *Manager) describeLog(q longestlog.Question) (longestlog.Log, bool) {
	r := m.hosted.lookup(q.Partition)
	if r == nil {
		return longestlog.Log{}, false
	}
	damaged := m.CheckFiles(q.Partition) != nil
	if r.failure() != nil || m.FirstMissingOffset(q.Partition) != cluster.NoOffset {
		return longestlog.Log{Known: false}, true
	}
	log, ok := r.p.DescribeForElection(q)
	log.Damaged = damaged
	return log, ok
}
