// Package transactions tests transactions against server processes, with raw
// requests, client libraries and tools. `make test-long SUITE=transactions` runs the full
// forms.
//
// TestPipelineThroughKills consumes, transforms and produces through 10 kills of clients
// and brokers. Its long form has 200 kills, and 100 with the consumer group protocol.
//
// TestClientsGoOnWhileEachBrokerIsKilled and TestClientsOnALoneBroker use Java and
// franz-go. Their long forms add confluent-kafka, sarama, kafkajs, aiokafka and
// kafka-python.
//
// TestAbortsDuringAnOutage uses confluent-kafka and kafkajs. Its long form has all seven
// libraries, more cases, and both protocols. With -v it prints what each producer did.
//
// TestTrueRetriesAreStoredOnce loses answers to idempotent producers of kafkajs. Its long form has all seven libraries
// and all codecs.
//
// TEST_CLIENT=sarama runs those four tests with one library, and TestBucketTopicsThroughKills of
// integration/clients too.
package transactions
