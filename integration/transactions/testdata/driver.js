// kafkajs, driven line by line. clients_test.go lists the commands.
//
// usage: node driver.js NODE_MODULES BOOTSTRAP NAME
const [modules, bootstrap, name] = process.argv.slice(2)
const { Kafka, logLevel } = require(require('path').join(modules, 'kafkajs'))

const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
let producer, transaction
let sent = []

const commands = {
  async init() {
    await producer?.disconnect()
    transaction = null
    producer = kafka.producer({ transactionalId: name, idempotent: true, maxInFlightRequests: 1, retry: { retries: 5 } })
    await producer.connect()
    transaction = await producer.transaction() // this sends InitProducerId
  },
  async begin() {
    sent = []
    if (!transaction.isActive()) transaction = await producer.transaction()
  },
  send(partition, ...values) {
    const messages = values.map(value => ({ partition: Number(partition), value }))
    // Sends that overlap can swap their order at a retry, or take each other's sequence.
    const result = Promise.allSettled([...sent]).then(() => transaction.send({ topic: name, messages }))
    result.catch(() => {}) // flush reports it
    sent.push(result)
  },
  async flush() {
    await Promise.all(sent)
  },
  async write(value, offset) {
    await commands.begin()
    const acks = await transaction.send({ topic: name, messages: [0, 1, 2].map(partition => ({ partition, value })) })
    // A retry skips the brokers that have answered, even if a partition has moved to one.
    if (new Set(acks.map(ack => ack.partition)).size < 3) throw new Error('the client has dropped a record')
    await transaction.sendOffsets({ consumerGroupId: name, topics: [{ topic: 'input', partitions: [{ partition: 0, offset }] }] })
  },
  commit: () => transaction.commit(),
  async abort() {
    try {
      await transaction.abort()
    } finally {
      // A send that still retries would join the next transaction.
      await Promise.allSettled(sent)
    }
  },
  async read(partition, end) {
    const consumer = kafka.consumer({ groupId: `${name}-reader-${partition}`, readUncommitted: false, maxWaitTimeInMs: 100 })
    const values = []
    await consumer.connect()
    await consumer.subscribe({ topics: [name], fromBeginning: true })
    await consumer.run({
      eachMessage: async m => {
        if (m.partition === Number(partition)) values.push(m.message.value)
      },
    })
    await new Promise(resolve => consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => {
      if (payload.partition === Number(partition) && Number(payload.lastOffset) + 1 === Number(end)) resolve()
    }))
    await consumer.disconnect()
    return values
  },
}

async function main() {
  for await (const line of require('readline').createInterface({ input: process.stdin })) {
    const [command, ...args] = line.split(' ')
    try {
      console.log(['ok', ...((await commands[command](...args)) || [])].join(' '))
    } catch (err) {
      console.log(String(err).replace(/\n/g, ' '))
    }
  }
}

main()
