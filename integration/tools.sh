#!/usr/bin/env bash
# Installs the tools that the compatibility tests use and that a Debian machine
# lacks. Each is installed once per machine, outside the checkout:
#   kcat, python3-kafka, strace, node, Debian packages
#   chromium, zstd, jq
#   MinIO, SeaweedFS, Garage           conda-forge, into ~/.cache/strandline, with
#                                      links in Go's bin folder. Without micromamba,
#                                      go install builds MinIO
#   golangci-lint, deadcode            go install; it replaces any other build
#   fake-gcs-server                    go install
#   versitygw                          go install, only with the argument versitygw
#   Azurite                            npm, into ~/.cache/strandline, with a link
#   Apache Kafka's broker and tools    Maven, into ~/.cache/strandline
#   Kafka Streams, and tools of 2.8    Maven, into ~/.cache/strandline
#   Kafka Connect with file connectors Maven, into ~/.cache/strandline
#   Kafka's tier in a directory        Maven, into ~/.cache/strandline
#   Avro's Java library                Maven, into ~/.cache/strandline
#   archives of Java classes           class-archives.sh, into ~/.cache/strandline
#   Kafka clients of Python and Node   pip and npm, into ~/.cache/strandline
#   oidc-provider                      npm, into ~/.cache/strandline
#   pyiceberg and DuckDB               pip, into ~/.cache/strandline
#   Iceberg's REST server              Maven, only with the argument iceberg-rest
#   Spark with Iceberg's Java runtime  pip and Maven, only with the argument spark
#   Debezium's PostgreSQL connector    Maven, only with the argument debezium
#   PostgreSQL                         conda-forge, only with the argument postgresql
#   Java's IAM login for Amazon MSK    Maven, only with the argument msk-iam
#   Prometheus and promtool            from Debian's package, unpacked there and
#                                      not installed: it would start a service
# Clients of Go are pinned by go.mod, and Python by .python-version. What cannot be fetched
# is said and left out: the tests that need it skip, or fail where every tool is required.
set -euo pipefail

say() { echo "tools: $*"; }
kafka_version=4.4.0
kafka_2_version=2.8.2
avro_version=1.12.2
msk_iam_version=2.4.0
debezium_version=3.7.1.Final
postgresql_version=17
lint_version=v2.16.0
deadcode_version=v0.54.0
conda_packages="minio-server=2025.01.20.14.49.07 seaweedfs=4.18 garage=2.2.0"
minio_source_version=v0.0.0-20260212201848-7aac2a2c5b7c
versitygw_version=v1.8.0
fake_gcs_version=v1.56.1
azurite_version=3.38.0
oidc_provider_version=9.17.0
python_clients="confluent-kafka[avro,json,protobuf]==2.16.2 fastavro==1.16.0 jsonschema==4.26.0 protobuf==7.37.1 kafka-python==3.0.13 aiokafka==0.15.0 cramjam==2.16.0 python-snappy==0.7.3 lz4==4.4.5 zstandard==0.26.0"
table_readers="pyiceberg[pyarrow,pyiceberg-core]==0.12.0 duckdb==2.0.0 duckdb-extension-iceberg==2.0.0 duckdb-extension-avro==2.0.0 duckdb-extension-httpfs==2.0.0"
hadoop_jars="org.apache.hadoop:hadoop-client-api:3.4.3 org.apache.hadoop:hadoop-client-runtime:3.4.3"
iceberg_jars="org.apache.iceberg:iceberg-open-api:1.11.0:test-fixtures org.apache.iceberg:iceberg-core:1.11.0 org.apache.iceberg:iceberg-core:1.11.0:tests \
org.eclipse.jetty.ee10:jetty-ee10-servlet:12.1.16 org.eclipse.jetty.compression:jetty-compression-server:12.1.16 \
org.eclipse.jetty.compression:jetty-compression-gzip:12.1.16 org.xerial:sqlite-jdbc:3.50.3.0 $hadoop_jars"
# Iceberg has no runtime for a later Spark.
spark_package=pyspark==4.1.4
spark_iceberg=org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0
node_clients="kafkajs@2.2.4 kafkajs-snappy@1.1.0 lz4js@0.2.0 zstd-codec@0.1.5"
cache="${XDG_CACHE_HOME:-$HOME/.cache}/strandline"
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
python_version=$(cat "$here/../.python-version")

left_out=()

packages=()
command -v kcat >/dev/null || packages+=(kcat)
command -v jq >/dev/null || packages+=(jq)
command -v zstd >/dev/null || packages+=(zstd)
command -v chromium >/dev/null || packages+=(chromium)
command -v strace >/dev/null || packages+=(strace)
command -v mkfs.xfs >/dev/null || [ -x /usr/sbin/mkfs.xfs ] || packages+=(xfsprogs)
command -v openssl >/dev/null || packages+=(openssl)
command -v gcc >/dev/null || packages+=(gcc libc6-dev)
command -v javac >/dev/null || packages+=(openjdk-17-jdk-headless)
command -v mvn >/dev/null || packages+=(maven)
command -v node >/dev/null || packages+=(nodejs)
command -v npm >/dev/null || packages+=(npm)
for module in kafka:python3-kafka snappy:python3-snappy lz4:python3-lz4 xxhash:python3-xxhash zstandard:python3-zstandard; do
  /usr/bin/python3 -c "import ${module%%:*}" 2>/dev/null || packages+=("${module##*:}")
done
if [ ${#packages[@]} -gt 0 ]; then
  say "apt-get install ${packages[*]}"
  sudo=
  [ "$(id -u)" = 0 ] || sudo=sudo
  $sudo apt-get update -q
  DEBIAN_FRONTEND=noninteractive $sudo apt-get install -qy "${packages[@]}"
fi

libs="$cache/kafka-$kafka_version/libs"
if [ ! -e "$libs/.complete" ]; then
  say "fetching Apache Kafka $kafka_version"
  mkdir -p "$libs"
  work=$(mktemp -d)
  cat >"$work/pom.xml" <<XML
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>strandline</groupId><artifactId>kafka-tools</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>$kafka_version</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>$kafka_version</version></dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-core</artifactId><version>2.26.1</version></dependency>
    <dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>2.26.1</version></dependency>
  </dependencies>
</project>
XML
  cat >"$libs/log4j2.yaml" <<YAML
Configuration:
  Appenders: {Console: {name: ERR, target: SYSTEM_ERR, PatternLayout: {pattern: "%m%n"}}}
  Loggers: {Root: {level: warn, AppenderRef: {ref: ERR}}}
YAML
  mvn -B -q -f "$work/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$libs"
  touch "$libs/.complete"
  rm -rf "$work"
fi
# once NAME PINS FUNCTION: lets FUNCTION fill an empty folder, unless it was
# filled with the same pins before.
once() {
  local dir="$cache/$1"
  [ "$(cat "$dir/.complete" 2>/dev/null)" != "$2" ] || return 0
  say "fetching $1: $2"
  rm -rf "$dir"
  mkdir -p "$dir"
  if (cd "$dir" && $3); then
    echo "$2" >"$dir/.complete"
  else
    say "$1 could not be fetched"
    left_out+=("$1")
  fi
}

python_venv() { set -f && "$here/venv.sh" $python_clients; }
readers_venv() { set -f && "$here/venv.sh" $table_readers; }
# The Hadoop that comes with Spark does not run on Java 25.
spark() {
  "$here/venv.sh" --no-compile --no-cache-dir "$spark_package" || return
  local jars artifact
  jars=$(echo "$PWD"/lib/python*/site-packages/pyspark/jars)
  rm "$jars"/hadoop-client-{api,runtime}-*.jar || return
  for artifact in $spark_iceberg $hadoop_jars; do
    mvn -B -q dependency:copy "-Dartifact=$artifact" "-DoutputDirectory=$jars" || return
  done
}
node_modules() { npm install --no-audit --no-fund --loglevel=error --prefix . $node_clients; }
azurite() { npm install --no-audit --no-fund --ignore-scripts --loglevel=error --prefix . "azurite@$azurite_version"; }
oidc_provider() { npm install --no-audit --no-fund --ignore-scripts --loglevel=error --prefix . "oidc-provider@$oidc_provider_version"; }
# The REST fixture of Apache Iceberg's Java library. Its pom does not list what the server needs.
iceberg_rest() {
  local dependencies= artifact group name version classifier
  for artifact in $iceberg_jars; do
    IFS=: read -r group name version classifier <<<"$artifact"
    dependencies+="<dependency><groupId>$group</groupId><artifactId>$name</artifactId><version>$version</version><classifier>$classifier</classifier></dependency>"
  done
  echo "<project><modelVersion>4.0.0</modelVersion><groupId>strandline</groupId><artifactId>rest</artifactId><version>1</version>" \
    "<packaging>pom</packaging><dependencies>$dependencies</dependencies></project>" >pom.xml
  mvn -B -q dependency:copy-dependencies -DoutputDirectory=.
}
# maven_jars ARTIFACT VERSION [GROUP]: an artifact, by default of Apache Kafka, with all that it needs.
maven_jars() {
  cat >pom.xml <<XML
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>strandline</groupId><artifactId>$1-and-more</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>${3:-org.apache.kafka}</groupId><artifactId>$1</artifactId><version>$2</version></dependency>
  </dependencies>
</project>
XML
  mvn -B -q dependency:copy-dependencies -DoutputDirectory=.
}
kafka_streams() { maven_jars kafka-streams "$kafka_version"; }
kafka_connect() {
  maven_jars connect-runtime "$kafka_version" && maven_jars connect-file "$kafka_version" && maven_jars connect-mirror "$kafka_version" &&
    mvn -B -q dependency:copy -Dartifact=org.slf4j:slf4j-simple:1.7.36 -DoutputDirectory=.
}
kafka_tier() { mvn -B -q dependency:copy "-Dartifact=org.apache.kafka:kafka-storage:$kafka_version:jar:test-fixtures" -DoutputDirectory=.; }
kafka_2() { maven_jars kafka_2.13 "$kafka_2_version"; }
avro() { maven_jars avro "$avro_version" org.apache.avro; }
msk_iam() { maven_jars aws-msk-iam-auth "$msk_iam_version" software.amazon.msk; }
debezium() { maven_jars debezium-connector-postgres "$debezium_version" io.debezium; }
# Debian's package would start a service.
postgresql() { micromamba create -y -q -p "$PWD/env" --override-channels -c conda-forge "postgresql=$postgresql_version"; }
# After Debian 12, and in Ubuntu, promtool can be a package of its own.
unpack() { apt-get download -q "$1" && dpkg-deb -x "$1"_*.deb . && rm "$1"_*.deb; }
prometheus() { unpack prometheus && { [ -x usr/bin/promtool ] || unpack promtool; } && usr/bin/promtool --version; }

once python-clients "$python_clients on Python $python_version" python_venv
once table-readers "$table_readers on Python $python_version" readers_venv
[[ " $* " != *" iceberg-rest "* ]] || once iceberg-rest "$iceberg_jars" iceberg_rest
[[ " $* " != *" spark "* ]] || once spark "$spark_package $spark_iceberg $hadoop_jars on Python $python_version" spark
[[ " $* " != *" msk-iam "* ]] || once msk-iam "$msk_iam_version" msk_iam
[[ " $* " != *" debezium "* ]] || once debezium "$debezium_version" debezium
[[ " $* " != *" postgresql "* ]] || once postgresql "$postgresql_version" postgresql
once node-clients "$node_clients" node_modules
once azurite "$azurite_version" azurite
once oidc-provider "$oidc_provider_version" oidc_provider
once kafka-streams "$kafka_version" kafka_streams
once kafka-connect "$kafka_version with MirrorMaker" kafka_connect
once kafka-tier "$kafka_version" kafka_tier
once kafka-2 "$kafka_2_version" kafka_2
once avro "$avro_version" avro
once prometheus "Debian's" prometheus

# An archive fits one build of Java and one set of jars. The tests also run without
# archives, so a failure here leaves nothing out.
archives_script="$here/class-archives.sh"
class_archives() { "$archives_script" "$libs" "$cache/kafka-2" || say "Java starts more slowly without class archives; delete $PWD to try again"; }
once class-archives "$({ java -Xinternalversion; cat "$archives_script"; stat -c '%n %Y' "$libs"/*.jar "$cache"/kafka-2/*.jar; } 2>&1 | cksum)" class_archives

gobin=$(go env GOBIN)
[ -n "$gobin" ] || gobin="$(go env GOPATH | cut -d: -f1)/bin"
mkdir -p "$gobin"

conda_env() { micromamba create -y -q -p "$PWD/env" --override-channels -c conda-forge $conda_packages; }
if command -v micromamba >/dev/null; then
  once conda "$conda_packages" conda_env
fi

# build NAME PACKAGE@VERSION: builds a program into Go's bin folder.
build() {
  say "building $2 (some minutes, once)"
  rm -f "$gobin/$1" # it may be a link
  # With the Makefile's flags, the standard library and shared modules are compiled once.
  (cd / && CGO_ENABLED=0 go install -trimpath -gcflags=all=-dwarf=false -ldflags='-s -w' "$2") || left_out+=("$1")
}

# analyser NAME PACKAGE VERSION: builds a program that reads Go, unless that very build is there.
analyser() { "$here/built-as.sh" "$gobin/$1" "$3" || build "$1" "$2@$3"; }

# program NAME [PACKAGE@VERSION]: puts a program into Go's bin folder, where the
# tests look. A program that is already there stays.
program() {
  [ ! -x "$gobin/$1" ] || return 0
  if [ -x "$cache/conda/env/bin/$1" ]; then
    ln -sf "$cache/conda/env/bin/$1" "$gobin/$1"
  elif [ $# = 2 ]; then
    build "$1" "$2"
  elif ! command -v "$1" >/dev/null; then
    say "$1 comes from conda-forge: install micromamba and run make tools again, or put $1 on the PATH"
    left_out+=("$1")
  fi
}

analyser golangci-lint github.com/golangci/golangci-lint/v2/cmd/golangci-lint "$lint_version"
analyser deadcode golang.org/x/tools/cmd/deadcode "$deadcode_version"
program minio "github.com/minio/minio@$minio_source_version"
program weed   # replace directives in its go.mod often break go install
program garage # written in Rust
[[ " $* " != *" versitygw "* ]] || program versitygw "github.com/versity/versitygw/cmd/versitygw@$versitygw_version"
program fake-gcs-server "github.com/fsouza/fake-gcs-server@$fake_gcs_version"
[ ! -e "$cache/azurite/.complete" ] || ln -sf "$cache/azurite/node_modules/.bin/azurite-blob" "$gobin/azurite-blob"

if [ ${#left_out[@]} -gt 0 ]; then
  say "left out: ${left_out[*]}. make test needs none of them; make test-rest and .ci/run fail without them."
else
  say "all there"
fi
