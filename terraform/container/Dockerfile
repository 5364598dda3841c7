# In the root of a clone, with buildx:
#   docker buildx build --platform linux/amd64 -f terraform/container/Dockerfile -t strandline:local --load .
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
ARG VERSION
RUN GOARCH=$TARGETARCH make build build-table dependencies TARGETS=linux_$TARGETARCH && mkdir bin/empty && install -m 644 terraform/container/server.properties bin/

# The folders have a stage of their own, because older builders apply --chmod only to a folder's contents.
FROM scratch AS folders
COPY --from=build /src/bin/empty /var/lib/strandline
# `tier move` and `server --dev` use /tmp.
COPY --from=build /src/bin/empty /tmp
# Compose files for Kafka's images mount their volumes at these folders.
COPY --from=build /src/bin/empty /var/lib/kafka/data
COPY --from=build /src/bin/empty /bitnami/kafka/data
COPY --from=build /src/bin/empty /tmp/kraft-combined-logs
COPY --from=build /src/bin/empty /tmp/kafka-logs
COPY --from=build /src/bin/empty /kafka

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /src/LICENSE /usr/share/doc/strandline/copyright
COPY --from=build /src/bin/dependencies.txt /usr/share/doc/strandline/dependencies.txt
COPY --from=build /src/bin/server.properties /etc/strandline/server.properties
COPY --from=build /src/bin/strandline /usr/bin/strandline
COPY --from=build /src/bin/strandline-table /usr/bin/strandline-table
# Any --user may write to these folders, and to a new volume at one of them.
COPY --from=folders --chown=65532:65532 --chmod=1777 / /
ENV PATH=/usr/bin STRANDLINE_DEV_ALL_ADDRESSES=true
USER 65532:65532
WORKDIR /var/lib/strandline
VOLUME /var/lib/strandline
EXPOSE 8081 9092 9093 9644
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m CMD ["/usr/bin/strandline", "health", "--timeout", "4s"]
ENTRYPOINT ["/usr/bin/strandline"]
CMD ["server", "--config", "/etc/strandline/server.properties"]
