# The MinIO of compose.yaml. MinIO no longer publishes images, so Go builds it from its source.
# That takes about five minutes on two cores. MINIO_IMAGE names an image to use instead.
ARG MINIO_IMAGE=from-source

# The version is minio_source_version of integration/tools.sh.
FROM golang:1.27 AS build
WORKDIR /out
RUN GOBIN=$PWD CGO_ENABLED=0 go install -trimpath -ldflags='-s -w' github.com/minio/minio@v0.0.0-20260212201848-7aac2a2c5b7c

# This base is already pulled, and has the sh and curl that compose.yaml needs. Go's caches stay behind.
FROM golang:1.27 AS from-source
COPY --from=build /out/minio /usr/local/bin/minio

FROM ${MINIO_IMAGE}
