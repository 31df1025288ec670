import { encodeCommand } from '@caskade/loadgen/testing'
import { describe, expect, test } from 'vitest'
import { type BucketKind, bucketKinds, multiMasterKind, strongKind } from '../testing/bucket-kinds.js'
import { connectTo, startRespServer as start } from '../testing/resp-server-start.js'
import { sharedClusters } from '../testing/test-cluster.js'

const clusterOf = sharedClusters()

/**
 * Flushes the cluster, and returns a way to connect to one of its nodes: by default the one that leads no partition.
 */
async function startClustered(kind: BucketKind, node = 2) {
  const connect = () => connectTo(clusterOf(kind).nodes[node]!.resp.port)
  expect(await (await connect()).call('FLUSHALL')).toBe('+OK\r\n')
  return { connect }
}

describe.each([
  { where: 'at a node alone', kind: strongKind, start },
  { where: 'at a node that leads nothing', kind: strongKind, start: () => startClustered(strongKind) },
  { where: 'at a leader', kind: strongKind, start: () => startClustered(strongKind, 0) },
  { where: 'in a multi-master cluster', kind: multiMasterKind, start: () => startClustered(multiMasterKind) },
])('$where', ({ kind, start }) => {
  test('replies stay in order, also with long commands between', async () => {
    const { connect } = await start()
    const client = await connect()
    const many = Array.from({ length: 3000 }, (_, i) => encodeCommand(['SET', `key:${i}`, String(i)]))
    client.send(
      Buffer.concat([
        ...many,
        encodeCommand(['DBSIZE']),
        encodeCommand(['KEYS', 'key:7']),
        encodeCommand(['PING']),
        encodeCommand(['FLUSHALL']),
        encodeCommand(['DBSIZE']),
      ]),
    )
    const replies = await client.replies(3005)
    expect(new Set(replies.slice(0, 3000))).toEqual(new Set(['+OK\r\n']))
    expect(replies.slice(3000)).toEqual([':3000\r\n', '*1\r\n$5\r\nkey:7\r\n', '+PONG\r\n', '+OK\r\n', ':0\r\n'])
  })

  test('what a client has sent before it ends its side runs, and is answered', async () => {
    const { connect } = await start()
    const client = await connect()
    client.socket.end(Buffer.concat(Array.from({ length: 300 }, (_, i) => encodeCommand(['INCR', `n:${i % 10}`]))))
    expect((await client.untilClosed()).split('\r\n')).toHaveLength(301)
    expect(await (await connect()).call('GET', 'n:9')).toBe('$2\r\n30\r\n')
  })

  test('a value may be larger than one read or write', async () => {
    const { connect } = await start()
    const client = await connect()
    const value = Buffer.alloc((kind.differs('sizeLimits') ? 4 : 8) * 1024 * 1024, 'abc')
    expect(await client.call('SET', 'big', value)).toBe('+OK\r\n')
    expect(await client.call('STRLEN', 'big')).toBe(`:${value.length}\r\n`)
    expect(await client.call('GET', 'big')).toBe(`$${value.length}\r\n${value.toString('latin1')}\r\n`)
  })

  test('an empty or too long key is refused; so is a value that is announced too large', async () => {
    const { connect } = await start()
    const client = await connect()
    const [bytesMax, what] = kind.differs('sizeLimits')
      ? [32_000, 'key in the multi-master default bucket']
      : [65_535, 'key']
    const tooLong = 'k'.repeat(bytesMax + 1)
    expect(await client.call('SET', tooLong.slice(1), 'v')).toBe('+OK\r\n')
    for (const command of [
      ['SET', tooLong, 'v'],
      ['MSET', 'a', 'v', tooLong, 'v'],
      ['INCR', tooLong],
      ['GET', tooLong],
    ])
      expect(await client.call(...command), command[0]).toBe(
        `-ERR invalid key: a ${what} must have 1 to ${bytesMax} bytes, got ${bytesMax + 1}\r\n`,
      )
    expect(await client.call('EXISTS', 'a')).toBe(':0\r\n')
    // A channel is in no bucket.
    expect(await client.call('SPUBLISH', 'k'.repeat(40_000), 'v')).toBe(':0\r\n')
    expect(await client.call('SET', '', '1')).toBe('-ERR invalid key: a key must have 1 to 65535 bytes, got 0\r\n')
    client.send(`*3\r\n$3\r\nSET\r\n$1\r\na\r\n$${8 * 1024 * 1024 + 1}\r\n`)
    expect(await client.untilClosed()).toBe(
      '-ERR Protocol error: invalid bulk length: a value must have at most 8388608 bytes (setting value-bytes-max), got 8388609\r\n',
    )
  })

  test('SCAN returns every key that stays once, while others are written and deleted', async () => {
    const { connect } = await start()
    const client = await connect()
    const staying = Array.from({ length: 500 }, (_, i) => `stay:${i}`)
    for (const key of staying) client.send(encodeCommand(['SET', key, 'v']))
    await client.replies(staying.length)
    const seen: string[] = []
    let cursor = '0'
    let round = 0
    do {
      const reply = await client.call('SCAN', cursor, 'COUNT', '7', 'MATCH', 'stay:*')
      const lines = reply.split('\r\n')
      cursor = lines[2]!
      seen.push(...lines.filter((line) => line.startsWith('stay:')))
      await client.call('SET', `come:${round}`, 'v')
      await client.call('SET', `stay:0${round}`, 'v')
      await client.call('DEL', `come:${round++ - 3}`)
    } while (cursor !== '0')
    const found = seen.filter((key) => staying.includes(key))
    expect(found.toSorted()).toEqual(staying.toSorted())
  })

  test('an unknown cursor of SCAN is an error', async () => {
    const { connect } = await start()
    const client = await connect()
    expect(await client.call('SCAN', '12345')).toMatch(/^-ERR invalid cursor: /)
  })

  test('FLUSHALL deletes more keys than are read at a time', async () => {
    const { connect } = await start()
    const client = await connect()
    const suffix = 'k'.repeat(20_000)
    for (let i = 0; i < 200; i++) client.send(encodeCommand(['SET', `${i}${suffix}`, 'v']))
    await client.replies(200)
    expect(await client.call('FLUSHALL')).toBe('+OK\r\n')
    expect(await client.call('DBSIZE')).toBe(':0\r\n')
  })

  test('RANDOMKEY returns many different keys', async () => {
    const { connect } = await start()
    const client = await connect()
    for (let i = 0; i < 400; i++) client.send(encodeCommand(['SET', `key:${i}`, 'v']))
    await client.replies(400)
    const seen = new Set<string>()
    for (let i = 0; i < 400; i++) client.send(encodeCommand(['RANDOMKEY']))
    for (const reply of await client.replies(400)) seen.add(reply)
    expect(seen.size).toBeGreaterThan(150)
  })
})

test.each(bucketKinds)('1,000 concurrent INCR through all nodes of a $name cluster count to 1,000', async (kind) => {
  await startClustered(kind)
  const each = clusterOf(kind).nodes.flatMap(({ resp }) => Array.from({ length: 4 }, () => resp.port))
  const connected = await Promise.all(each.map((port) => connectTo(port)))
  for (let i = 0; i < 1000; i++) connected[i % connected.length]!.send(encodeCommand(['INCR', 'counter']))
  const counts = connected.map((_, i) => Math.ceil((1000 - i) / connected.length))
  const replies = await Promise.all(connected.map((client, i) => client.replies(counts[i]!)))
  const numbers = replies.flat().map((reply) => Number(reply.slice(1)))
  expect(numbers.sort((a, b) => a - b)).toEqual(Array.from({ length: 1000 }, (_, i) => i + 1))
})

test('INFO has the figures of the cluster', async () => {
  const client = await (await startClustered(strongKind)).connect()
  expect(await client.call('INFO', 'caskade')).toMatch(/\r\ncluster_nodes_alive:3\r\ncluster_nodes:3\r\n/)
})
