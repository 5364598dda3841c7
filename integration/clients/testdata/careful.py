"""An application with the settings of docs/clients.md: careful.py LIBRARY ROLE ADDRESSES TOPIC [KEY=VALUE...].

A producer writes numbers, and says "written VALUE" or "refused ERROR" for each. A consumer says "read VALUE". Its
group has the topic's name. Either ends cleanly at the first line of standard input.
"""
import itertools
import sys
import threading
import time

LIBRARY, ROLE, ADDRESSES, TOPIC = sys.argv[1:5]
SETTINGS = dict(setting.split('=') for setting in sys.argv[5:])
running = threading.Thread(target=sys.stdin.readline, daemon=True)
running.start()


def say(word, what):
    sys.stdout.write(f'{word} {what}\n')


def values():
    for n in itertools.takewhile(lambda _: running.is_alive(), itertools.count()):
        yield str(n)
        time.sleep(0.01)


def librdkafka_producer():
    from confluent_kafka import Producer
    producer = Producer({'bootstrap.servers': ADDRESSES, **SETTINGS})
    for value in values():
        producer.produce(TOPIC, value, value,
                         on_delivery=lambda e, m: say('refused', e) if e else say('written', m.value().decode()))
        producer.poll(0)
    producer.flush()


def librdkafka_consumer():
    from confluent_kafka import Consumer, KafkaException
    consumer = Consumer({'bootstrap.servers': ADDRESSES, 'group.id': TOPIC, **SETTINGS})
    consumer.subscribe([TOPIC])
    while running.is_alive():
        m = consumer.poll(0.5)
        if m is None or m.error():
            continue
        say('read', m.value().decode())
        try:
            consumer.store_offsets(m)
        except KafkaException as e:  # the partition was revoked, so its next owner reads the record again
            say('unstored', e)
    consumer.close()


def kafka_python_producer():
    from kafka import KafkaProducer
    producer = KafkaProducer(bootstrap_servers=ADDRESSES.split(','), **SETTINGS)
    for value in values():
        sent = producer.send(TOPIC, value.encode(), value.encode())
        sent.add_callback(lambda _, value=value: say('written', value))
        sent.add_errback(lambda e: say('refused', e))
    producer.flush()
    producer.close()


def kafka_python_consumer():
    from kafka import KafkaConsumer
    consumer = KafkaConsumer(TOPIC, bootstrap_servers=ADDRESSES.split(','), group_id=TOPIC, **SETTINGS)
    while running.is_alive():
        for records in consumer.poll(timeout_ms=10_000).values():  # a poll that ends during a join can stall it
            for r in records:
                say('read', r.value.decode())
    consumer.close()


{
    ('librdkafka', 'producer'): librdkafka_producer,
    ('librdkafka', 'consumer'): librdkafka_consumer,
    ('kafka-python', 'producer'): kafka_python_producer,
    ('kafka-python', 'consumer'): kafka_python_consumer,
}[LIBRARY, ROLE]()
