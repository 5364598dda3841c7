// Package api answers Kafka requests: one file per API key, named after it. It
// decodes a request, asks its collaborators, and encodes the response. table.go lists
// every API once, with its versions, its shape and its handler. Each handler gets a
// call: the request with its connection.
//
// Owns: the meaning of each request, the mapping of errors to Kafka codes (codes.go, and a
// few cases in the handlers), the ports that it needs of the replicas hosted here
// (Replicas, Partition), of the cluster (Cluster) and of the configuration (Configs).
//
// May not touch: sockets, the controller's rules, or files other than the regions that a
// partition gives out. broker/storage/recordbatch converts records for old clients.
//
// Goroutines: a fetch reads several remote partitions in parallel, and DeferredResponse.Complete waits
// for them. ListOffsets, DeleteRecords and DeleteGroups also work on several items at once, and a
// forwarded request calls its leaders at once. Up to ConcurrentTopicAutoCreationsMax goroutines create topics
// automatically, and Handler.Close waits for them.
//
// Errors: Serve returns an error only if the connection must be closed: the request is unsupported, cannot be decoded,
// cannot be checked against the ACLs, or expects no response and failed or was misdirected. All other failures are error
// codes in the response. The log names a client that gets one of the codes in client_faults.go.
//
// Invariants:
//
//	A1  Every region that a partition gave out is placed in an Out, or
//	    released, on every path.
//	A2  A response lists the requested items in request order. A successful item
//	    has no placeholder fields, except the protocol's own values for "none" (-1,
//	    null, a zero id). As in Apache Kafka, a duplicate item is answered once by
//	    Metadata, and refused once by ListOffsets and by requests that create, grow
//	    or delete topics. Unlike there, requests that read groups or their offsets
//	    answer it once. Other APIs answer it twice. Some responses have their own
//	    order: a session fetch uses the session's, DescribeTopicPartitions sorts by
//	    name, and DescribeLogDirs and AlterReplicaLogDirs group by directory and
//	    topic.
//	A3  The bytes of a fetch response's records are at most the larger of
//	    max_bytes and the first batch returned.
//	A4  Config.RemoteFetchLimit delays only the remote parts of a fetch, and never
//	    causes an error code.
//	A5  A request for a bucket topic is forwarded at most once. The broker that the
//	    client asked checks the rights and writes the audit log.
//	A6  A fetch that has records waits for min_bytes only while each of its partitions is
//	    read to the end of what the consumer may see, or waits for the remote tier.
//	A7  A fetch without records waits for the remote tier until its deadline, even with a
//	    min_bytes of 0. A local record ends such a wait within 10 ms.
//	A8  A fetch of one partition outside a session that may wait for a second or more never
//	    shows that partition as empty because of the store or its rate limit. The response
//	    omits the partition, and the retry keeps its place in the limit's queue. If such a
//	    fetch is read_committed and asks for less than 5 s, it first waits for the tier for at
//	    least remote.fetch.max.wait.ms.
//	A9  A partition that fails stops no other's reads, from either tier. A fetch that knows of
//	    the failure waits 10 ms for the remote tier.
//	A10 A batch with acks=0 that is refused with NOT_LEADER goes to its leader at most once, over
//	    one hop, unless it has a producer id. The broker that the client asked checks the rights.
//	    The client's later batches can overtake it.
package api
