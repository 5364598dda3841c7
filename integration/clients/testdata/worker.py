"""Worker.java for librdkafka."""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

address, name, client_id, left = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])
consumer = ShareConsumer({"bootstrap.servers": address, "group.id": name, "client.id": client_id, "share.acknowledgement.mode": "explicit"})
consumer.subscribe([name])
while left > 0:
    for message in consumer.poll(0.1):
        value = message.value().decode()
        consumer.acknowledge(message, getattr(AcknowledgeType, value.split()[0].upper()))
        print(f"{value} #{message.delivery_count()}", flush=True)
        left -= 1
    for error in consumer.commit_sync().values():
        if error:
            print(error, flush=True)
consumer.close()
print("closed", flush=True)
