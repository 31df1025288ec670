import { encodeCommand } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../test-cluster/index.js'
import { bucketClient } from '../testing/bucket-client.js'
import { redisClient } from '../testing/redis-client.js'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 2, config: { requestTimeoutMs: 60_000 } })
  const { create } = bucketClient(cluster.node(1))
  expect((await create('lww:')).status).toBe(200)
  expect((await create('siblings:', { rule: 'siblings' })).status).toBe(200)
  await cluster.ready()
})
afterAll(() => cluster?.close())

const connect = () => redisClient(cluster.node(1).server)
const prefixes = ['lww:', 'siblings:']

/**
 * Subscribes to keyspace events. The returned function returns the events since its previous call, each as `key event`.
 */
async function listen(classes: string): Promise<() => Promise<string[]>> {
  const [admin, subscriber] = [await connect(), await connect()]
  const notify = (each: string) => admin.raw.call('CONFIG', 'SET', 'notify-keyspace-events', each)
  await notify(classes)
  onTestFinished(async () => void (await notify('')))
  await subscriber.all('PSUBSCRIBE __keyspace@0__:*')
  return async () => {
    await admin.last('PUBLISH __keyspace@0__: end')
    const events: string[] = []
    for (;;) {
      const event = (await subscriber.read(1))[0]!.split('__keyspace@0__:').at(-1)!
      if (event === ' end') return events
      events.push(event)
    }
  }
}

test.each(['FLUSHALL', 'FLUSHDB'])('%s causes one event for each key that it deletes', async (flush) => {
  const { last } = await connect()
  await last('FLUSHALL', 'SET lww:a 1', 'SET siblings:a 1', 'SET lww:gone 1', 'DEL lww:gone')
  await bucketClient(cluster.node(1)).set('siblings:a', 'a sibling')
  const events = await listen('Kgm')
  expect(await last(flush)).toBe('+OK')
  expect((await events()).sort()).toEqual(['lww:a del', 'siblings:a del'])
  expect(await last('EXISTS lww:a siblings:a')).toBe(':0')
})

test.each(prefixes)('CASKADE.READ of a missing key in the bucket %s causes keymiss', async (prefix) => {
  const { raw, last } = await connect()
  await last(`SET ${prefix}present 1`)
  const events = await listen('Km')
  expect(await raw.call('CASKADE.READ', `${prefix}missing`, '', '')).toBe('*1\r\n*0\r\n')
  expect(await raw.call('CASKADE.READ', `${prefix}present`, '', '')).toMatch(/^\*1\r\n\*5\r\n/)
  expect(await events()).toEqual([`${prefix}missing keymiss`])
})

test.each(prefixes)('a pipeline orders Redis and CASKADE commands on a key of the bucket %s', async (prefix) => {
  const { raw, read } = await connect()
  const key = `${prefix}ordered`
  const write = (action: string, value: string) => ['CASKADE.WRITE', key, action, value, '0', '', '', '', '', '0', '0']
  const clientRead = ['CASKADE.READ', key, '', '']
  const steps = [
    [['SET', key, 'first'], /^\+OK$/],
    // A reply with five elements means that the record has no siblings.
    [clientRead, /^\*1 \*5 :\d+ :0 :\d first /],
    [write('1', 'second'), /^:[1-9]\d*$/],
    [['GET', key], /^second$/],
    [['SET', key, 'third'], /^\+OK$/],
    [write('delete', ''), /^:[1-9]\d*$/],
    [['EXISTS', key], /^:0$/],
    [write('1', 'fourth'), /^:[1-9]\d*$/],
    [['DEL', key], /^:1$/],
    [clientRead, /^\*1 \*0$/],
  ] as const
  raw.send(Buffer.concat(steps.map(([command]) => encodeCommand([...command]))))
  expect(await read(steps.length)).toEqual(steps.map(([, reply]) => expect.stringMatching(reply)))
})
