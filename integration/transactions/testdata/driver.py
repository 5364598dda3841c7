"""A Python client, driven line by line. clients_test.go lists the commands.

usage: driver.py BOOTSTRAP confluent-kafka|kafka-python|aiokafka NAME
"""
import asyncio
import inspect
import logging
import signal
import sys
import threading

BOOTSTRAP, LIBRARY, NAME = sys.argv[1:]
PARTITIONS = range(3)


class Driver:
    producer = None

    def begin(self):
        self.sent = []
        return self.producer.begin_transaction()

    def commit(self):
        return self.producer.commit_transaction()

    def abort(self):
        return self.producer.abort_transaction()


class Confluent(Driver):
    def __init__(self):
        import confluent_kafka
        self.k = confluent_kafka
        self.consumer = self.k.Consumer({'bootstrap.servers': BOOTSTRAP, 'group.id': NAME, 'enable.auto.commit': False,
                                         'isolation.level': 'read_committed', 'enable.partition.eof': True})

    def init(self):
        # Without a limit, sends that wait for AddPartitionsToTxn would leave as one batch.
        self.producer = self.k.Producer({'bootstrap.servers': BOOTSTRAP, 'transactional.id': NAME, 'batch.num.messages': 2})
        self.producer.init_transactions()

    def send(self, partition, *values):
        for value in values:
            self.producer.produce(NAME, b'%d' % value, partition=partition, on_delivery=lambda error, _: self.sent.append(error))

    def flush(self):
        # After an error, a batch that waits for a retry stays until the abort or until message.timeout.ms.
        while self.producer.flush(0.1) and not any(self.sent):
            pass
        for error in self.sent:
            if error:
                raise self.k.KafkaException(error)

    def abort(self):
        # Each call drops the batches that wait for a retry. It waits for one that was in flight, until that is delivered.
        while True:
            try:
                return self.producer.abort_transaction(0.5)
            except self.k.KafkaException as e:
                if not e.args[0].retriable():
                    raise

    def write(self, value, offset):
        self.begin()
        for partition in PARTITIONS:
            self.producer.produce(NAME, b'%d' % value, partition=partition)
        self.producer.send_offsets_to_transaction([self.k.TopicPartition('input', 0, offset)], self.consumer.consumer_group_metadata())
        self.producer.flush()

    def read(self, partition, end):
        self.consumer.assign([self.k.TopicPartition(NAME, partition, 0)])
        values = []
        while True:
            m = self.consumer.poll()
            if not m.error():
                values.append(m.value())
            elif m.error().code() != self.k.KafkaError._PARTITION_EOF:
                raise self.k.KafkaException(m.error())
            elif m.offset() == end:
                return values


class DroppedRequests(logging.Handler):
    """kafka-python 3.0.12 drops a transactional request if it cannot connect to the
    coordinator, and the call then waits for ever. This ends such a call."""

    def emit(self, record):
        if 'find a node to send a transactional request to' in record.getMessage():
            signal.alarm(5)

    @staticmethod
    def interrupt(*_):
        raise TimeoutError('the client has dropped a request')


class KafkaPython(Driver):
    def __init__(self):
        import kafka
        self.k = kafka
        logging.getLogger('kafka').addHandler(DroppedRequests())
        signal.signal(signal.SIGALRM, DroppedRequests.interrupt)

    def init(self):
        if self.producer:
            self.producer.close(timeout=0)
        self.producer = self.k.KafkaProducer(bootstrap_servers=BOOTSTRAP.split(','), transactional_id=NAME)
        self.producer.init_transactions()

    def send(self, partition, *values):
        self.sent += [self.producer.send(NAME, b'%d' % value, partition=partition) for value in values]

    def flush(self):
        for sent in self.sent:
            sent.get()

    def write(self, value, offset):
        self.begin()
        for sent in [self.producer.send(NAME, b'%d' % value, partition=p) for p in PARTITIONS]:
            sent.get()
        self.producer.send_offsets_to_transaction({self.k.TopicPartition('input', 0): self.k.OffsetAndMetadata(offset, '', -1)}, NAME)

    def read(self, partition, end):
        consumer = self.k.KafkaConsumer(bootstrap_servers=BOOTSTRAP.split(','), isolation_level='read_committed')
        tp, values = self.k.TopicPartition(NAME, partition), []
        consumer.assign([tp])
        consumer.seek(tp, 0)
        while consumer.position(tp) < end:
            values += [m.value for m in consumer.poll(timeout_ms=100).get(tp, [])]
        consumer.close()
        return values


class AIOKafka(Driver):
    def __init__(self):
        import aiokafka
        self.k = aiokafka

    async def init(self):
        old, self.producer = self.producer, None
        if old:
            await asyncio.wait_for(old.stop(), 5)
        self.producer = self.k.AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id=NAME)
        await self.producer.start()

    async def send(self, partition, *values):
        self.sent += [await self.producer.send(NAME, b'%d' % value, partition=partition) for value in values]

    async def flush(self):
        await asyncio.gather(*self.sent)

    async def write(self, value, offset):
        await self.begin()
        await asyncio.gather(*[await self.producer.send(NAME, b'%d' % value, partition=p) for p in PARTITIONS])
        await self.producer.send_offsets_to_transaction({self.k.TopicPartition('input', 0): offset}, NAME)

    async def read(self, partition, end):
        async with self.k.AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, isolation_level='read_committed') as consumer:
            tp, values = self.k.TopicPartition(NAME, partition), []
            consumer.assign([tp])
            consumer.seek(tp, 0)
            while await consumer.position(tp) < end:
                values += [m.value for m in (await consumer.getmany(timeout_ms=100)).get(tp, [])]
            return values


def main():
    driver = {'confluent-kafka': Confluent, 'kafka-python': KafkaPython, 'aiokafka': AIOKafka}[LIBRARY]()
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()  # aiokafka also sends between commands
    for line in sys.stdin:
        command, *args = line.split()
        try:
            values = getattr(driver, command)(*map(int, args))
            if inspect.isawaitable(values):
                values = asyncio.run_coroutine_threadsafe(values, loop).result()
            print('ok', *[v.decode() for v in values or []])
        except Exception as e:
            print(repr(e).replace('\n', ' '))
        signal.alarm(0)


main()
