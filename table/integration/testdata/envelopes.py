"""envelopes.py BROKER REGISTRY writes Debezium's envelopes to the topics avro and protobuf, with Confluent's serializers.

Both topics end with the rows 1 (ann, updated) and 3 (cid, with a later schema). Row 2 is deleted, and has a tombstone.
Row 4 is deleted without one.
"""
import datetime
import decimal
import json
import sys

from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

producer = Producer({"bootstrap.servers": sys.argv[1]})
registry = SchemaRegistryClient({"url": sys.argv[2]})


def avro(with_city):
    fields = [
        {"name": "id", "type": "int"},
        {"name": "name", "type": ["null", "string"], "default": None},
        {"name": "credit", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2,
                                    "connect.name": "org.apache.kafka.connect.data.Decimal"}},
        {"name": "born", "type": {"type": "int", "connect.name": "io.debezium.time.Date"}},
    ] + [{"name": "city", "type": ["null", "string"], "default": None}] * with_city
    serialize = AvroSerializer(registry, json.dumps({"type": "record", "name": "Envelope", "namespace": "shop.users", "fields": [
        {"name": "before", "type": ["null", {"type": "record", "name": "Value", "fields": fields}], "default": None},
        {"name": "after", "type": ["null", "Value"], "default": None},
        {"name": "source", "type": {"type": "record", "name": "Source", "fields": [{"name": "db", "type": "string"}]}},
        {"name": "op", "type": "string"},
    ]}))
    more = {"credit": decimal.Decimal("-12.50"), "born": (datetime.date(1990, 5, 17) - datetime.date(1970, 1, 1)).days}
    return lambda op, before, after, context: serialize(
        {"op": op, "before": before and before | more, "after": after and after | more, "source": {"db": "shop"}}, context)


def protobuf(with_city):
    field = descriptor_pb2.FieldDescriptorProto
    file = descriptor_pb2.FileDescriptorProto(name="users.proto", package="shop.users", syntax="proto3")
    envelope = file.message_type.add(name="Envelope")
    value = envelope.nested_type.add(name="Value")
    for number, name in enumerate(["id", "name"] + ["city"] * with_city, 1):
        value.field.add(name=name, number=number, label=field.LABEL_OPTIONAL, type=field.TYPE_INT32 if name == "id" else field.TYPE_STRING)
    for number, name in enumerate(["before", "after"], 1):
        envelope.field.add(name=name, number=number, label=field.LABEL_OPTIONAL, type=field.TYPE_MESSAGE, type_name=".shop.users.Envelope.Value")
    envelope.field.add(name="op", number=4, label=field.LABEL_OPTIONAL, type=field.TYPE_STRING)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    message = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.users.Envelope"))
    serialize = ProtobufSerializer(message, registry)
    return lambda op, before, after, context: serialize(message(op=op, before=before, after=after), context)


ann, bob, dan = {"id": 1, "name": "mark1x"}, {"id": 2, "name": "mark2x"}, {"id": 4, "name": "mark4x"}
for topic, serializer in {"avro": avro, "protobuf": protobuf}.items():
    first, second = serializer(False), serializer(True)
    for serialize, op, before, after in [
        (first, "r", None, ann), (first, "c", None, bob), (first, "c", None, dan), (first, "u", ann, ann | {"name": "ann"}),
        (first, "d", bob, None), (None, None, bob, None), (second, "d", dan, None),
        (second, "c", None, {"id": 3, "name": "cid", "city": "Oslo"}),
    ]:
        value = serialize and serialize(op, before, after, SerializationContext(topic, MessageField.VALUE))
        producer.produce(topic, key=str((before or after)["id"]), value=value)
sys.exit(producer.flush(60))
