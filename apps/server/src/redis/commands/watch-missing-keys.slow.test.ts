import { RespClient } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'

const [aborted, ran] = ['*-1\r\n', '*1\r\n+OK\r\n']
const others = Array.from({ length: 20 }, (_, i) => `other ${i}`)

describe.each([
  { nodes: 1, store: 'lsm' },
  { nodes: 1, store: 'bitcask' },
  { nodes: 3, store: 'lsm' },
] as const)('WATCH of a missing key: $nodes nodes, $store', ({ nodes, store }) => {
  let cluster: TestCluster
  let watcher: RespClient
  let writer: RespClient
  let count = 0
  beforeAll(async () => {
    cluster = await createTestCluster({ nodes, config: { store, requestTimeoutMs: 60_000 } })
    watcher = await RespClient.connect(cluster.node(1).port)
    writer = await RespClient.connect(cluster.node(nodes).port)
  })
  afterAll(async () => {
    watcher.close()
    writer.close()
    await cluster.close()
  })

  async function send(client: RespClient, ...commands: string[][]): Promise<string> {
    let reply = ''
    for (const words of commands) reply = await client.call(...words)
    return reply
  }
  const exec = (key: string) => send(watcher, ['MULTI'], ['SET', key, 'mine'], ['EXEC'])

  /**
   * Watches a missing key, calls `between`, and expects `reply` from EXEC. The test is repeated with two kinds of
   * transaction: one writes the watched key, and so runs in that key's partition. The other writes a key of another
   * partition, and so must fetch the watched key.
   */
  async function expectAfter(between: (key: string) => Promise<unknown>, reply: string): Promise<void> {
    for (const written of [undefined, ...others.slice(0, 5)]) {
      const key = `job${count++}`
      await watcher.call('WATCH', key)
      await between(key)
      expect(await exec(written ?? key)).toBe(reply)
    }
  }

  test.each<[string, (key: string) => Promise<unknown>]>([
    ['DEL', (key) => send(writer, ['SET', key, '1'], ['DEL', key])],
    ['the same connection', (key) => send(watcher, ['SET', key, '1'], ['DEL', key])],
    ['FLUSHALL', (key) => send(writer, ['SET', key, '1'], ['FLUSHALL'])],
    ['RENAME', (key) => send(writer, ['SET', 'from', '1'], ['RENAME', 'from', key], ['RENAME', key, 'to'])],
    ['its expiry', (key) => send(writer, ['SET', key, '1', 'EX', '60']).then(() => cluster.advance(61_000))],
    ['a script', (key) => writer.call('EVAL', "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1])", '1', key)],
    [
      'a transaction over several partitions',
      (key) =>
        send(writer, ['MULTI'], ['SET', key, '1'], ['DEL', key], ...others.map((each) => ['SET', each, '1']), ['EXEC']),
    ],
    [
      'HTTP',
      async (key) => {
        const url = `${cluster.node(nodes).url}/api/v1/kv/${key}`
        const put = await fetch(url, {
          method: 'PUT',
          headers: { 'content-type': 'application/json' },
          body: '{"value":1}',
        })
        const deleted = await fetch(url, { method: 'DELETE' })
        expect([put.ok, deleted.ok]).toEqual([true, true])
      },
    ],
    ['a second WATCH', (key) => send(writer, ['SET', key, '1'], ['DEL', key]).then(() => watcher.call('WATCH', key))],
  ])('EXEC fails after a write that is gone again: %s', (_name, between) => expectAfter(between, aborted))

  test.each<[string, (key: string) => Promise<unknown>]>([
    ['other keys of its partition', (key) => send(writer, ['SET', `{${key}}x`, '1'], ['DEL', `{${key}}x`])],
    ['the key in another database', (key) => send(writer, ['SELECT', '1'], ['SET', key, '1'], ['SELECT', '0'])],
    ['DEL and FLUSHALL without a record', (key) => send(writer, ['DEL', key], ['FLUSHALL'])],
    ['another WATCH', (key) => send(writer, ['WATCH', key], ['MULTI'], ['GET', key], ['EXEC'])],
  ])('EXEC runs after %s', (_name, between) => expectAfter(between, ran))

  test('in another database', async () => {
    for (const client of [watcher, writer]) await client.call('SELECT', '5')
    await expectAfter((key) => send(writer, ['SET', key, '1'], ['DEL', key]), aborted)
    await expectAfter(async () => {}, ran)
    for (const client of [watcher, writer]) await client.call('SELECT', '0')
  })

  if (nodes === 3)
    test('a write at an earlier leader, or at a later one', async () => {
      const keys = Array.from({ length: 100 }, (_, i) => `moved${i}`).filter(
        (key) => cluster.leaderOf(key).number === 2,
      )
      const second = await RespClient.connect(cluster.node(1).port)
      await watcher.call('WATCH', keys[0]!)
      await second.call('WATCH', keys[1]!)
      await send(writer, ['SET', keys[0]!, '1'], ['DEL', keys[0]!])
      await cluster.stop(2)
      await send(writer, ['SET', keys[1]!, '1'], ['DEL', keys[1]!])
      await cluster.restart(2)
      expect([await exec('x'), await send(second, ['MULTI'], ['SET', 'x', '1'], ['EXEC'])]).toEqual([aborted, aborted])
      second.close()
    })

  if (nodes === 1 && store === 'lsm')
    test('a write before the node becomes a cluster', async () => {
      await watcher.call('WATCH', 'early')
      await send(writer, ['SET', 'early', '1'], ['DEL', 'early'])
      await cluster.add()
      expect(await exec('early')).toBe(aborted)
    })
})
