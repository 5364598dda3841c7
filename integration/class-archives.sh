#!/usr/bin/env bash
# Writes class data sharing archives to the working directory; tools.sh calls it.
# A Java virtual machine maps the classes of an archive without parsing them, which
# halves the cost of its start.
#
# The script runs Apache Kafka's broker on loopback ports and its tools against it.
# The classes that they load go into one archive for each class path of
# integration/kit.
set -euo pipefail

libs=$1 old=$2
source="$(dirname "${BASH_SOURCE[0]}")/kit/testdata/Tools.java"
# The order is that of clientJars in kit/java.go.
clients=$(printf '%s:' "$libs"/{kafka-clients,slf4j-api,snappy-java,lz4-java,zstd-jni}-*.jar)
work=$(mktemp -d)
broker=
trap '[ -z "$broker" ] || kill -9 "$broker"; rm -rf "$work"' EXIT
trap 'tail -n 20 "$work/log" >&2' ERR
java=(java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData "-Djava.io.tmpdir=$work" "-Dlog4j2.configurationFile=$libs/log4j2.yaml")

# record LIST CLASSPATH CLASS [ARGUMENT...] adds the classes of one run to a list.
record() {
  timeout 300 "${java[@]}" "-XX:DumpLoadedClassList=$work/run" -cp "$2" "${@:3}" >>"$work/log" 2>&1 || return
  cat "$work/run" >>"$work/$1.list"
}
tool() { record tools "$libs/*" "org.apache.kafka.tools.$1" --bootstrap-server "$address" "${@:2}"; }
old_tool() { record old "$old/*" "$1" --bootstrap-server "$address" "${@:2}"; }

# dump NAME CLASSPATH LIST... leaves out the classes that the class path lacks.
dump() {
  (cd "$work" && cat "${@:3}") | sed -e '/ source: /d' -e 's/ id: .*//' | awk '!seen[$0]++' >"$work/merged"
  "${java[@]}" -Xshare:dump "-XX:SharedClassListFile=$work/merged" "-XX:SharedArchiveFile=$1.part" -cp "$2" >>"$work/log" 2>&1 || return
  mv "$1.part" "$1.jsa"
}

read -r address controller < <(/usr/bin/python3 -c '
import socket
listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(2)]
print(*("%s:%d" % l.getsockname() for l in listeners))')
cat >"$work/server.properties" <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://$address,CONTROLLER://$controller
log.dirs=$work/logs
log.cleaner.dedupe.buffer.size=2097152
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
PROPERTIES
record tools "$libs/*" kafka.tools.StorageTool format -t c3RyYW5kbGluZS10ZXN0cw -c "$work/server.properties"
"${java[@]}" "-XX:DumpLoadedClassList=$work/broker.list" -cp "$libs/*" kafka.Kafka "$work/server.properties" >>"$work/log" 2>&1 &
broker=$!
record javac "$libs/*" com.sun.tools.javac.Main -proc:none -d "$work" "$source"
tool TopicCommand --create --topic t
tool ProducerPerformance --topic t --num-records 1 --record-size 10 --throughput -1
for protocol in classic consumer; do
  tool consumer.ConsoleConsumer --topic t --group "$protocol" --from-beginning --max-messages 1 --command-property "group.protocol=$protocol"
done
tool consumer.group.ConsumerGroupCommand --describe --all-groups --timeout 60000
old_tool kafka.tools.ConsoleConsumer --topic t --group old --from-beginning --max-messages 1
old_tool kafka.admin.ConsumerGroupCommand --describe --group old --timeout 60000
kill "$broker"
wait "$broker" || true
broker=

dump kafka "$libs/*" tools.list javac.list broker.list
dump clients "${clients%:}" tools.list javac.list
dump kafka-2 "$old/*" old.list
