"""One deployment of an application: deployed.py ADDR GROUP PROTOCOL INSTANCE SESSION TOPICS.

TOPICS is a list with commas, or a pattern that begins with ^. INSTANCE may be empty, and SESSION is in ms.
It says "read VALUE" for each record, and commits only that record's partition. It ends with standard input.
"""
import sys
import threading

from confluent_kafka import Consumer, KafkaException

ADDR, GROUP, PROTOCOL, INSTANCE, SESSION, TOPICS = sys.argv[1:]
conf = {'bootstrap.servers': ADDR, 'group.id': GROUP, 'group.protocol': PROTOCOL, 'enable.auto.commit': False,
        'auto.offset.reset': 'earliest', 'fetch.wait.max.ms': 100}
if PROTOCOL == 'classic':
    conf.update({'session.timeout.ms': int(SESSION), 'heartbeat.interval.ms': 300})
if INSTANCE:
    conf['group.instance.id'] = INSTANCE
consumer = Consumer(conf)
consumer.subscribe(TOPICS.split(','))
until_the_end = threading.Thread(target=sys.stdin.read, daemon=True)
until_the_end.start()
uncommitted = {}
while until_the_end.is_alive():
    m = consumer.poll(0.1)
    if m is not None and m.error():
        print('failed', m.error(), flush=True)
    elif m is not None:
        print('read', m.value().decode(), flush=True)
        uncommitted[m.topic(), m.partition()] = m
    try:
        for partition, last in list(uncommitted.items()):
            consumer.commit(last, asynchronous=False)
            del uncommitted[partition]
    except KafkaException as e:
        print('uncommitted', e, flush=True)
consumer.close()
