"""Reads the topics events and keyed from offset 0, and prints TOPIC OFFSET VALUE. A reset or a truncation prints an error."""
import sys

from confluent_kafka import Consumer, TopicPartition

consumer = Consumer({
    "bootstrap.servers": sys.argv[1], "group.id": "librdkafka", "auto.offset.reset": "error", "auto.commit.interval.ms": 200,
})
consumer.assign([TopicPartition("events", 0, 0), TopicPartition("keyed", 0, 0)])
while True:
    message = consumer.poll(1)
    if message is None:
        continue
    if message.error():
        print("error:", message.error())
    else:
        print(message.topic(), message.offset(), message.value().decode())
