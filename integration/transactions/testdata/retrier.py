"""Idempotent producers of a Python client. retriers_test.go describes the lines.

usage: retrier.py confluent-kafka|kafka-python|aiokafka BOOTSTRAP TOPIC...
"""
import asyncio
import sys

LIBRARY, BOOTSTRAP, *TOPICS = sys.argv[1:]


def codec_of(topic):
    codec = topic.split('_')[1]
    return None if codec == 'none' else codec


class Confluent:
    def __init__(self, topic):
        import confluent_kafka
        self.topic = topic
        self.producer = confluent_kafka.Producer({'bootstrap.servers': BOOTSTRAP, 'enable.idempotence': True,
                                                  'compression.type': codec_of(topic) or 'none'})

    async def send(self, values):
        errors = []
        for v in values:
            self.producer.produce(self.topic, v, v, headers=[('h', v)], on_delivery=lambda error, _: errors.append(error))
        while self.producer.flush(0):
            await asyncio.sleep(0.1)
        if any(errors):
            raise RuntimeError(errors)


class KafkaPython:
    def __init__(self, topic):
        import kafka
        self.topic = topic
        self.producer = kafka.KafkaProducer(bootstrap_servers=BOOTSTRAP.split(','), enable_idempotence=True,
                                            compression_type=codec_of(topic))

    async def send(self, values):
        for sent in [self.producer.send(self.topic, v, v, [('h', v)]) for v in values]:
            while not sent.is_done:
                await asyncio.sleep(0.1)
            sent.get()


class AIOKafka:
    def __init__(self, topic):
        import aiokafka
        self.topic = topic
        self.producer = aiokafka.AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, enable_idempotence=True,
                                                  compression_type=codec_of(topic))

    async def send(self, values):
        await self.producer.start()  # does nothing the second time
        await asyncio.gather(*[await self.producer.send(self.topic, v, v, headers=[('h', v)]) for v in values])


async def main():
    library = {'confluent-kafka': Confluent, 'kafka-python': KafkaPython, 'aiokafka': AIOKafka}[LIBRARY]
    producers = [library(topic) for topic in TOPICS]
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        try:
            await asyncio.gather(*[p.send(line.split()) for p in producers])
            print('ok')
        except Exception as e:
            print(repr(e).replace('\n', ' '))


asyncio.run(main())
