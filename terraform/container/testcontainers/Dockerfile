# An image for tests, which the Kafka modules of Testcontainers can start. They need bash and Kafka's scripts.
# docs/development.md has the commands. No step runs a program, so any machine can build it for any processor.
ARG IMAGE=localhost/strandline:local
FROM ${IMAGE} AS strandline

FROM debian:stable-slim
COPY --from=strandline /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=strandline /usr/share/doc/strandline /usr/share/doc/strandline
COPY --from=strandline /usr/bin/strandline /usr/bin/strandline
# Java's modules call one of the first two. Those of Python and Go call the third.
COPY --chmod=755 start /etc/kafka/docker/run
COPY --chmod=755 start /etc/confluent/docker/run
COPY --chmod=755 start /etc/confluent/docker/launch
COPY --chmod=755 skip /etc/confluent/docker/configure
COPY --chmod=755 skip /usr/bin/zookeeper-server-start
COPY --chmod=755 bash-config /etc/confluent/docker/bash-config
# This makes /var/lib/kafka/data, where any --user may write. With a KAFKA_* key, --dev keeps its data there.
COPY --from=strandline --chmod=1777 /var/lib/kafka /var/lib/kafka
# Python's module writes a file into the working directory.
WORKDIR /tmp
ENV STRANDLINE_DEV_ALL_ADDRESSES=true
# The modules make a shell process 1. It ignores SIGTERM, so each stop would wait 10 seconds for this signal.
STOPSIGNAL SIGKILL
CMD ["/etc/kafka/docker/run"]
