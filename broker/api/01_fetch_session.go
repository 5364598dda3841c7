package api

import (
	"time"

	"strandline/broker/fetchsession"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// fetchSession is the session of one fetch (KIP-227).
type fetchSession struct {
	head        fetchsession.Head
	turn        fetchsession.Turn
	incremental bool // this fetch continues an existing session
}

// openSession applies an incremental request's changes to its session. It returns
// the request's top-level error code.
func (f *fetching) openSession() int16 {
	req, s := &f.req, &f.session
	s.head = fetchsession.Head{ID: req.SessionID, Epoch: req.SessionEpoch, ByID: req.Version >= 13, Principal: f.call.Principal}
	var asks []fetchsession.Ask
	var forget []fetchsession.Key
	if !s.head.IsFull() {
		if n := requested(req); n > 0 {
			asks = make([]fetchsession.Ask, 0, n)
		}
		for i := range req.Topics {
			for j := range req.Topics[i].Partitions {
				asks = append(asks, f.ask(&req.Topics[i], &req.Topics[i].Partitions[j]))
			}
		}
		for i := range req.ForgottenTopics {
			t := &req.ForgottenTopics[i]
			for _, p := range t.Partitions {
				if s.head.ByID {
					forget = append(forget, fetchsession.Key{ID: cluster.TopicID(t.TopicID), Partition: p})
				} else {
					forget = append(forget, fetchsession.Key{Name: t.Topic, Partition: p})
				}
			}
		}
	}
	var err error
	s.turn, s.incremental, err = f.h.fetches.Begin(time.Now(), s.head, asks, forget)
	return codeOf(err)
}

// addCached adds a partition from the session. A deleted topic is reported as
// unknown. A recreated one gets INCONSISTENT_TOPIC_ID, so the client refreshes
// its metadata.
func (f *fetching) addCached(p *fetchsession.Part, replica cluster.BrokerID) {
	var topic *image.Topic
	var code int16
	if !f.session.head.ByID {
		topic, code = f.topic(false, p.Name, p.ID)
	} else if topic, code = f.topic(true, "", p.ID); code == codeNone {
		p.Topic = topic.Name
	} else if code == codeUnknownTopicID && p.Topic != "" {
		if _, code = f.topic(false, p.Topic, p.ID); code == codeNone {
			code = codeInconsistentTopicID
		}
	}
	f.add(&p.Ask, replica, topic, code)
	f.parts[len(f.parts)-1].cached = p
}

// answerSession marks unchanged partitions for omission, or creates a session if
// the client asked for one. It returns the session id. A throttled fetch creates none.
func (f *fetching) answerSession(throttled bool) int32 {
	s := &f.session
	switch {
	case f.code != codeNone:
	case s.incremental:
		f.code = codeOf(s.turn.Answer(func(say func(*fetchsession.Part, fetchsession.Answer) bool) {
			for i := range f.parts {
				p := &f.parts[i]
				p.left = !say(p.cached, p.answer())
			}
		}))
		return s.turn.ID()
	case f.req.Version >= 7 && s.head.Epoch == fetchsession.Initial && !throttled:
		return f.h.fetches.Create(time.Now(), s.head, len(f.parts), f.fillSession)
	}
	return fetchsession.NoSession
}

func (f *fetching) fillSession(add func(fetchsession.Ask, string, fetchsession.Answer)) {
	for i := range f.parts {
		p := &f.parts[i]
		topic := ""
		if t, ok := f.img.TopicByID(p.key.ID); ok {
			topic = t.Name
		}
		add(fetchsession.Ask{
			Key: p.key, Offset: p.read.Offset, MaxBytes: int32(p.maxBytes),
			CurrentLeaderEpoch: p.read.CurrentLeaderEpoch, LastFetchedEpoch: p.read.LastFetchedEpoch,
		}, topic, p.answer())
	}
}

// answer returns the partition's response fields that the fetch session tracks.
func (p *fetchPart) answer() fetchsession.Answer {
	r := &p.result
	return fetchsession.Answer{
		HighWatermark: r.HighWatermark, LastStableOffset: r.LastStableOffset, LogStartOffset: r.LogStartOffset,
		Data: r.Bytes > 0 || p.redirect != nil, Failed: p.code != codeNone || !p.known, Diverging: r.Diverging != nil,
	}
}
