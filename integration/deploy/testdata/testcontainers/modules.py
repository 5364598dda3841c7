"""Starts the Kafka module of Testcontainers for Python in each mode, and gives the container to the script "check"."""
import subprocess

from testcontainers.core.network import Network


def check(name, container, address):
    subprocess.run(["check", name, container.get_wrapped_container().id, address], check=True)


# MANUAL
    check("manual", kafka, bootstrap)

with KafkaContainer(kafka.image).with_kraft() as kraft:
    check("kraft", kraft, kraft.get_bootstrap_server())

# The module names the network as the controller's host, which has no address.
with Network() as network, KafkaContainer(kafka.image).with_kraft().with_network(network) as shared:
    check("network", shared, shared.get_bootstrap_server())
