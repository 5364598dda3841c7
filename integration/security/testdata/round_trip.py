"""Writes a record, reads it in a group and prints it.

usage: round_trip.py kafka-python|confluent TOPIC FILE, where FILE has librdkafka's settings
"""
import sys

client, topic, name = sys.argv[1:]
settings = dict(line.rstrip('\n').split('=', 1) for line in open(name))
value = ('to ' + topic).encode()

if client == 'confluent':
    from confluent_kafka import Consumer, Producer
    producer = Producer(settings)
    producer.produce(topic, value)
    assert producer.flush(90) == 0
    consumer = Consumer({**settings, 'group.id': topic, 'auto.offset.reset': 'earliest'})
    consumer.subscribe([topic])
    print(consumer.poll(90).value().decode())
else:
    from kafka import KafkaConsumer, KafkaProducer
    options = dict(bootstrap_servers=settings['bootstrap.servers'], security_protocol='SASL_SSL', ssl_cafile=settings['ssl.ca.location'],
                   sasl_mechanism=settings['sasl.mechanisms'], sasl_plain_username=settings['sasl.username'], sasl_plain_password=settings['sasl.password'])
    producer = KafkaProducer(**options)
    producer.send(topic, value).get(90)
    producer.close()
    consumer = KafkaConsumer(topic, group_id=topic, auto_offset_reset='earliest', consumer_timeout_ms=90000, **options)
    print(next(consumer).value.decode())
consumer.close()
