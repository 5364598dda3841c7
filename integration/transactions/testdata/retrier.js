// Idempotent producers of kafkajs. retriers_test.go describes the lines.
//
// usage: node retrier.js NODE_MODULES BOOTSTRAP TOPIC...
const [modules, bootstrap, ...topics] = process.argv.slice(2)
const load = name => require(require('path').join(modules, name))
const { Kafka, logLevel } = load('kafkajs')
const codecs = require('../../clients/testdata/codecs')(load)

async function connect(topic) {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING, connectionTimeout: 30000 })
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1, retry: { maxRetryTime: 2000 } })
  await producer.connect()
  return messages => producer.send({ topic, messages, compression: codecs[topic.split('_')[1]] })
}

async function main() {
  const senders = await Promise.all(topics.map(connect))
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    const messages = line.split(' ').map(value => ({ key: value, value, headers: { h: value } }))
    try {
      await Promise.all(senders.map(send => send(messages)))
      console.log('ok')
    } catch (err) {
      console.log(String(err).replace(/\n/g, ' '))
    }
  }
}

main()
