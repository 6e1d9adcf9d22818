// Copies a topic in transactions with KafkaJS.
//
// It relies on the pages "Transactions" and "Consuming Messages" of the manual:
//
// - The producer is idempotent, has one request in flight, and retries without limit.
// - Each send is awaited, and any error aborts the transaction.
// - sendOffsets takes a group id and no group metadata. Zombies are fenced by a transactional id that is always the same
//   for an input partition. So each partition has its own producer and transactions, and a new producer after a rebalance.
// - When eachBatch throws, its offsets are not resolved and the batch is read again. The consumer restarts by itself
//   after a retriable error. After any other, the process ends.

const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, Partitioners, logLevel } = require('kafkajs')

const { BOOTSTRAP, GROUP, SOURCE, TARGET } = process.env
const INTERVAL_MS = 100
const BACKOFF = { initialRetryTime: 100, maxRetryTime: 300 }

const kafka = new Kafka({
  brokers: BOOTSTRAP.split(','),
  connectionTimeout: 4000,
  requestTimeout: 5000,
  retry: BACKOFF,
  logLevel: logLevel.WARN,
})
const consumer = kafka.consumer({
  groupId: GROUP,
  readUncommitted: false,
  sessionTimeout: 6000,
  heartbeatInterval: 300,
  maxWaitTimeInMs: 100,
  retry: BACKOFF,
})
const producers = new Map() // by input partition
const current = new Set() // the partitions whose producer was made after the last rebalance

async function producerOf(partition) {
  if (!current.has(partition)) {
    await producers.get(partition)?.disconnect()
    const producer = kafka.producer({
      transactionalId: `${SOURCE}-copier-${partition}`,
      transactionTimeout: 5000,
      idempotent: true,
      maxInFlightRequests: 1,
      createPartitioner: Partitioners.DefaultPartitioner,
      retry: { ...BACKOFF, retries: Number.MAX_SAFE_INTEGER },
    })
    producers.set(partition, producer)
    await producer.connect()
    current.add(partition)
  }
  return producers.get(partition)
}

async function copy({ batch: { partition, messages } }) {
  const interval = sleep(INTERVAL_MS)
  const last = messages.at(-1).offset
  const offsets = [{ topic: SOURCE, partitions: [{ partition, offset: String(BigInt(last) + 1n) }] }]
  const outputs = messages.map(({ key, value }) => ({ key, value, partition }))
  const producer = await producerOf(partition)
  const transaction = await producer.transaction().catch(fail)
  try {
    await transaction.send({ topic: TARGET, messages: outputs, acks: -1, timeout: 4000 })
    await transaction.sendOffsets({ consumerGroupId: GROUP, topics: offsets })
    await transaction.commit()
  } catch (error) {
    console.error(`aborting: ${error}`)
    await transaction.abort().catch(fail)
    throw error
  }
  await interval
}

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function stop() {
  await consumer.disconnect() // waits for the batch that is being processed
  await Promise.all([...producers.values()].map(producer => producer.disconnect()))
  process.exit(0)
}

async function main() {
  process.once('SIGTERM', () => stop().catch(fail))
  consumer.on(consumer.events.GROUP_JOIN, () => current.clear())
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
  await consumer.connect()
  await consumer.subscribe({ topics: [SOURCE], fromBeginning: true })
  await consumer.run({ autoCommit: false, eachBatch: copy })
}

main().catch(fail)
