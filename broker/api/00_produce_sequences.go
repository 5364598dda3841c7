package api

// The software names that clients give in ApiVersions.
const (
	javaLibrary        = "apache-kafka-java"
	saramaLibrary      = "sarama"
	kafkaPythonLibrary = "kafka-python" // since 3.0
)

// sequenceReuseVersionMax is the highest version of Produce that kafkajs and sarama before 1.48 send.
const sequenceReuseVersionMax = 7

// trustsSequences reports whether sequence numbers alone tell a retry of this request's batches. Comparing the records
// would do harm then: behind a proxy that encrypts or stamps them, a true retry differs from the stored batch.
func (p *produceState) trustsSequences() bool {
	if p.inbound != nil {
		return p.inbound.trustSequences
	}
	return !mayReuseSequences(p.call.Client.Identity().Library, p.req.Version, p.req.TransactionID != nil)
}

// mayReuseSequences reports whether a client may send other records under the sequence numbers of a stored batch.
// library is empty for a client that gives no name, such as kafkajs.
func mayReuseSequences(library string, version int16, transactional bool) bool {
	if transactional {
		// librdkafka does so too, after an abort. Java and the newer protocol take a new epoch instead.
		return version < produceAddsPartitionsVersion && library != javaLibrary
	}
	return version <= sequenceReuseVersionMax && (library == "" || library == saramaLibrary)
}
