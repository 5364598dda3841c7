// Writes a record with kafkajs, reads it in a group and prints it.
//
// usage: node round_trip.js NODE_MODULES TOPIC FILE, where FILE has librdkafka's settings
const fs = require('fs')
const [modules, topic, file] = process.argv.slice(2)
const { Kafka, logLevel } = require(modules + '/kafkajs')
const settings = Object.fromEntries(fs.readFileSync(file, 'utf8').split('\n').map(line => line.split(/=(.*)/)))
const kafka = new Kafka({
  brokers: [settings['bootstrap.servers']],
  logLevel: logLevel.NOTHING,
  ssl: { ca: [fs.readFileSync(settings['ssl.ca.location'])] },
  sasl: { mechanism: settings['sasl.mechanisms'], username: settings['sasl.username'], password: settings['sasl.password'] },
})

async function main() {
  setTimeout(() => process.exit(1), 90000)
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value: 'to ' + topic }] })
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => process.stdout.write(message.value + '\n', () => process.exit(0)) })
}

main()
