"""For each type of schema, reads a record with Confluent's deserializer and writes one with its serializer."""
import datetime
import decimal
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2

bootstrap, url = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})

# The descriptors that protoc writes for the test's two files.
pool = descriptor_pool.Default()
for text in ("""
    name: "money.proto" package: "common" syntax: "proto3"
    message_type { name: "Money" field { name: "cents" number: 1 label: LABEL_OPTIONAL type: TYPE_SINT64 } }
""", """
    name: "order.proto" package: "shop" syntax: "proto3" dependency: ["money.proto", "google/protobuf/timestamp.proto"]
    message_type { name: "First" }
    message_type {
      name: "Order"
      field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_INT64 }
      field { name: "total" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".common.Money" }
      field { name: "placed_at" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
      field { name: "tags" number: 4 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Order.TagsEntry" }
      nested_type {
        name: "TagsEntry" options { map_entry: true }
        field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
        field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
      }
    }
"""):
    pool.AddSerializedFile(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()).SerializeToString())
Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))

big = 2**53 + 1
placed = datetime.datetime(2026, 1, 31, 9, 30, tzinfo=datetime.timezone.utc)
cases = {
    "avro": (
        AvroSerializer(registry, registry.get_latest_version("avro-value").schema), AvroDeserializer(registry),
        {"id": big, "total": {"amount": decimal.Decimal("-12.30")}, "placed_at": placed, "note": "tea"}),
    "json": (
        JSONSerializer(registry.get_latest_version("json-value").schema, registry), JSONDeserializer(None, schema_registry_client=registry),
        {"id": big, "total": {"cents": -1230}}),
    "protobuf": (
        ProtobufSerializer(Order, registry), ProtobufDeserializer(Order, {}, registry),
        Order(id=big, total={"cents": -1230}, placed_at=timestamp_pb2.Timestamp(seconds=int(placed.timestamp())), tags={"a": "b"})),
}
producer = Producer({"bootstrap.servers": bootstrap})
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
for topic, (serialize, deserialize, value) in cases.items():
    context = SerializationContext(topic, MessageField.VALUE)
    consumer.assign([TopicPartition(topic, 0, 0)])
    read = deserialize(consumer.poll(60).value(), context)
    assert read == value, (topic, read)
    producer.produce(topic, serialize(value, context))
assert producer.flush(60) == 0
consumer.close()
