// What careful.py does, with kafkajs.
//
// usage: node careful.js NODE_MODULES ROLE ADDRESSES TOPIC
const path = require('path')
const { once } = require('events')
const { setTimeout: pause } = require('timers/promises')
const { Kafka, logLevel } = require(path.join(process.argv[2], 'kafkajs'))
const [role, addresses, topic] = process.argv.slice(3)

const kafka = new Kafka({ brokers: addresses.split(','), logLevel: logLevel.NOTHING })
const say = (word, what) => process.stdout.write(`${word} ${what}\n`)
let running = true
const stopped = once(process.stdin, 'data').then(() => { running = false })

// kafkajs's own retry leaves out each broker that has answered, even if that broker now leads a refused partition.
async function sendUntilStored(producer, messages) {
  for (;;) {
    try {
      return await producer.send({ topic, messages })
    } catch (e) {
      say('repeated', e.name)
      await pause(100)
    }
  }
}

async function produce() {
  const producer = kafka.producer({ retry: { retries: 0 } })
  await producer.connect()
  for (let n = 0; running; await pause(100)) {
    const values = Array.from({ length: 20 }, () => String(n++)) // so that each send goes to several brokers
    await sendUntilStored(producer, values.map(value => ({ key: value, value })))
    values.forEach(value => say('written', value))
  }
  await producer.disconnect()
}

async function consume() {
  const consumer = kafka.consumer({ groupId: topic })
  consumer.on(consumer.events.CRASH, e => say('crashed', `${e.payload.error.message}; restarts: ${e.payload.restart}`))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => say('read', message.value) })
  await stopped
  // If disconnect finds kafkajs replacing its fetchers, as after a broker's return, the new ones spin for ever.
  await new Promise(resolve => consumer.on(consumer.events.FETCH_START, resolve))
  await consumer.disconnect()
}

const main = role === 'producer' ? produce : consume
main().then(() => process.stdout.write('', () => process.exit(0)))
