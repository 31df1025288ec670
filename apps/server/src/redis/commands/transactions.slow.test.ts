import { setTimeout as delay } from 'node:timers/promises'
import { partitionOfSlot, type RunningNode } from '@caskade/cluster'
import { MemoryStore, slotOfKey } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import { encodeCommand, RespClient, stringsIn } from '@caskade/loadgen/testing'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { RespServer } from '../../resp/resp-server.js'
import { wireCluster } from '../../routing/cluster-parts.js'
import { partitionError } from '../../routing/request/partition-error.js'
import { Router } from '../../routing/router.js'
import { createTestCluster, type TestCluster, testPartitions } from '../../testing/test-cluster.js'
import { testNode } from '../../testing/test-node.js'

const clients: RespClient[] = []
let cluster: TestCluster
let standalone: RespServer
let standalonePort: number

function serverWith(partitions: object): RespServer {
  const store = new MemoryStore()
  const runtime = realRuntime
  const parts = wireCluster({ partitionCount: 1, requestTimeoutMs: 30_000, clock: Date.now, runtime })
  const now = { monotonicMs: runtime.nowMs(), wallMs: runtime.wallMs() }
  parts.localMember.node = { isAlone: false, heldUpMs: () => 0, now } as unknown as RunningNode
  Object.assign(parts.partitions, partitions)
  const router = new Router({ store, clusterParts: parts })
  return new RespServer({ store, router })
}

beforeAll(async () => {
  cluster = await createTestCluster()
  standalone = new RespServer({ store: new MemoryStore() })
  standalonePort = (await standalone.listen(0, '127.0.0.1')).port
})

afterAll(async () => {
  await cluster?.close()
  await standalone?.close()
})

afterEach(() => {
  for (const client of clients.splice(0)) client.close()
})

async function connect(port: number): Promise<RespClient> {
  const client = await RespClient.connect(port)
  clients.push(client)
  return client
}

const commands = (...lines: string[]) => Buffer.concat(lines.map((line) => encodeCommand(line.split(' '))))

/** Sends the commands as one pipeline, and returns their replies. */
async function replies(client: RespClient, ...lines: string[]): Promise<string[]> {
  client.send(commands(...lines))
  return client.replies(lines.length)
}

test('the keys a and b, and the accounts, are in different partitions of the test cluster', () => {
  const partitions = (keys: string[]) =>
    new Set(keys.map((key) => partitionOfSlot(slotOfKey(Buffer.from(key), 0, key.length), testPartitions))).size
  expect(partitions(['a', 'b'])).toBe(2)
  expect(partitions(accounts)).toBe(2)
})

const accounts = ['account:1', 'account:2', 'account:3', 'account:4']

describe.each(['at a node alone', 'in a cluster'])('%s', (where) => {
  /** Returns the Redis ports. In a cluster, the first belongs to a node that leads no partition. */
  const ports = () =>
    where === 'in a cluster' ? cluster.nodes.map(({ resp }) => resp.port).reverse() : [standalonePort]
  const start = async () => {
    const all = ports()
    const [client, other] = [await connect(all[0]!), await connect(all.at(-1)!)]
    expect(await client.call('FLUSHALL')).toBe('+OK\r\n')
    return { client, other }
  }

  test('a command may use any keys together', async () => {
    const { client, other } = await start()
    expect(await replies(client, 'MSET a 1 b 2', 'MSETNX b 3 c 3', 'MSETNX c 3 d 4')).toEqual([
      '+OK\r\n',
      ':0\r\n',
      ':1\r\n',
    ])
    expect(await replies(client, 'RENAME a b', 'EXISTS a', 'RENAMENX b c', 'RENAMENX b a', 'RENAME b a')).toEqual([
      '+OK\r\n',
      ':0\r\n',
      ':0\r\n',
      ':1\r\n',
      '-ERR no such key\r\n',
    ])
    expect(await replies(client, 'COPY a c', 'COPY a c REPLACE', 'COPY a b', 'LCS a b')).toEqual([
      ':0\r\n',
      ':1\r\n',
      ':1\r\n',
      '$1\r\n1\r\n',
    ])
    expect(stringsIn(await other.call('MGET', 'a', 'b', 'c', 'd'))).toEqual(['1', '1', '1', '4'])
  })

  test('commands that are sent at once run in their order', async () => {
    const { client } = await start()
    expect(await replies(client, 'SET a 1', 'MSET a 2 b 2', 'GET a', 'INCR b', 'RENAME b a', 'GET a')).toEqual([
      '+OK\r\n',
      '+OK\r\n',
      '$1\r\n2\r\n',
      ':3\r\n',
      '+OK\r\n',
      '$1\r\n3\r\n',
    ])
  })

  test('a transaction has a reply for each command, in their order, also if one fails or uses no key', async () => {
    const { client } = await start()
    const queue = ['PING', 'SET a 1', 'ECHO x', 'SET b text', 'INCR b', 'INCR a', 'SELECT 0', 'MGET a b', 'PING end']
    const all = await replies(client, 'SET a 0', 'MULTI', ...queue, 'EXEC', 'GET a')
    expect(all.slice(2, -2)).toEqual(queue.map(() => '+QUEUED\r\n'))
    expect(all.at(-2)).toBe(
      '*9\r\n+PONG\r\n+OK\r\n$1\r\nx\r\n+OK\r\n-ERR value is not an integer or out of range\r\n:2\r\n+OK\r\n' +
        '*2\r\n$1\r\n2\r\n$4\r\ntext\r\n$3\r\nend\r\n',
    )
    expect(all.at(-1)).toBe('$1\r\n2\r\n')
    expect((await replies(client, 'MULTI', 'EXEC'))[1]).toBe('*0\r\n')
    expect((await replies(client, 'MULTI', 'PING', 'EXEC'))[2]).toBe('*1\r\n+PONG\r\n')
  })

  test('EXEC does nothing if a watched key has changed, and ends the watch', async () => {
    const { client, other } = await start()
    await client.call('MSET', 'a', '1', 'b', '1')
    expect(await client.call('WATCH', 'a', 'b', 'c')).toBe('+OK\r\n')
    expect(await other.call('SET', 'b', '2')).toBe('+OK\r\n')
    expect(await replies(client, 'MULTI', 'SET a 3', 'EXEC')).toEqual(['+OK\r\n', '+QUEUED\r\n', '*-1\r\n'])
    expect((await replies(client, 'MULTI', 'INCR a', 'EXEC'))[2]).toBe('*1\r\n:2\r\n')
    // A changed watched key also aborts a transaction that has no commands with keys.
    await client.call('WATCH', 'c')
    await other.call('SET', 'c', '1')
    expect((await replies(client, 'MULTI', 'PING', 'EXEC'))[2]).toBe('*-1\r\n')
  })

  test('EXEC runs if the watched keys are the same, or not watched any more', async () => {
    const { client, other } = await start()
    await client.call('MSET', 'a', '1', 'b', '1')
    await client.call('WATCH', 'a', 'b', 'absent', 'a')
    await other.call('GET', 'a')
    expect((await replies(client, 'MULTI', 'INCR a', 'INCR b', 'EXEC'))[3]).toBe('*2\r\n:2\r\n:2\r\n')
    for (const end of [['UNWATCH'], ['MULTI', 'SET a 9', 'DISCARD']]) {
      await client.call('WATCH', 'a', 'b')
      await other.call('INCR', 'b')
      await replies(client, ...end)
      expect((await replies(client, 'MULTI', 'GET a', 'EXEC'))[2]).toBe('*1\r\n$1\r\n2\r\n')
    }
  })

  test('EXEC over 100 keys', async () => {
    const { client, other } = await start()
    const keys = Array.from({ length: 100 }, (_, i) => `key:${i}`)
    const all = await replies(client, 'MULTI', ...keys.map((key, i) => `SET ${key} ${i}`), 'EXEC')
    expect(all.at(-1)).toBe(`*100\r\n${'+OK\r\n'.repeat(100)}`)
    expect(stringsIn(await other.call('MGET', ...keys))).toEqual(keys.map((_, i) => String(i)))
  })

  test('MGET and EXISTS see all of an MSET or a DEL, or nothing', async () => {
    const { client } = await start()
    let isDone = false
    const seen = new Set<string>()
    const readers = [...ports(), ...ports()].map(async (port) => {
      const reader = await connect(port)
      while (!isDone) for (const reply of await replies(reader, 'MGET a b', 'EXISTS a b')) seen.add(reply)
    })
    for (let i = 0; i < 40; i++) await replies(client, 'MSET a 1 b 1', 'MSET a 2 b 2', 'DEL a b')
    isDone = true
    await Promise.all(readers)
    expect([...seen].filter((reply) => !/^(:[02]\r\n|\*2\r\n(.+)\2)$/s.test(reply))).toEqual([])
  })

  test('MGET and DEL keep their order with commands for the same keys', async () => {
    const { client } = await start()
    const all = await replies(client, 'SET a 1', 'MGET a b', 'SET a 2', 'MGET a b', 'DEL a b', 'EXISTS a b')
    const found = (a: number) => `*2\r\n$1\r\n${a}\r\n$-1\r\n`
    expect(all).toEqual(['+OK\r\n', found(1), '+OK\r\n', found(2), ':1\r\n', ':0\r\n'])
  })

  test('MGET and DEL take many keys, and values that no message can hold', async () => {
    const { client } = await start()
    await replies(client, 'SETRANGE a 7000000 a', 'SETRANGE b 7000000 b', 'MSET c 3 d 4')
    const [long, short] = await replies(client, 'MGET a b', 'MGET c d')
    expect([...stringsIn(long!), ...stringsIn(short!)].map((value) => value?.at(-1))).toEqual(['a', 'b', '3', '4'])
    expect(await client.call('DEL', 'a', 'b', ...Array.from({ length: 200 }, (_, i) => `${i}`))).toBe(':2\r\n')
  })

  test('money moves between accounts, and nobody sees a part of that', async () => {
    const { client } = await start()
    await client.call('MSET', ...accounts.flatMap((account) => [account, '100']))
    let isDone = false
    let moved = 0
    const move = async (port: number, from: string, to: string) => {
      const mover = await connect(port)
      for (let done = 0; done < 8;) {
        await mover.call('WATCH', from, to)
        const [left, right] = stringsIn(await mover.call('MGET', from, to)).map(Number)
        const [, , , exec] = await replies(
          mover,
          'MULTI',
          `SET ${from} ${left! - 1}`,
          `SET ${to} ${right! + 1}`,
          'EXEC',
        )
        if (exec !== '*-1\r\n') {
          expect(exec).toBe('*2\r\n+OK\r\n+OK\r\n')
          done++
          moved++
        }
      }
    }
    const readLoop = async (port: number) => {
      const reader = await connect(port)
      while (!isDone) {
        const exec = (await replies(reader, 'MULTI', ...accounts.map((account) => `GET ${account}`), 'EXEC')).at(-1)!
        expect(stringsIn(exec).reduce((sum, amount) => sum + Number(amount), 0)).toBe(400)
      }
    }
    const readers = ports().map(readLoop)
    await Promise.all(
      accounts.map((from, i) => move(ports()[i % ports().length]!, from, accounts[(i + 1) % accounts.length]!)),
    )
    isDone = true
    await Promise.all(readers)
    expect(moved).toBe(32)
  })
})

describe('in a cluster', () => {
  test('a command over all keys is refused inside MULTI', async () => {
    const client = await connect(cluster.nodes[0]!.resp.port)
    for (const command of ['KEYS *', 'SCAN 0', 'DBSIZE', 'RANDOMKEY', 'FLUSHALL', 'FLUSHDB']) {
      const [, refused, exec] = await replies(client, 'MULTI', command, 'EXEC')
      expect(refused).toMatch(/^-ERR [A-Z]+ uses all keys, which a transaction cannot do in a cluster/)
      expect(exec).toMatch(/^-EXECABORT /)
    }
  })

  test('a transaction that writes too much has no effect, and its keys stay usable', async () => {
    const [client, other] = await Promise.all(cluster.nodes.slice(1).map(({ resp }) => connect(resp.port)))
    await client!.call('DEL', 'a', 'b', 'd')
    const grow = (key: string) => `SETRANGE ${key} 8000000 x`
    for (const keys of [
      ['a', 'd'],
      ['a', 'b'],
    ]) {
      const exec = (await replies(client!, 'MULTI', ...keys.map(grow), 'EXEC')).at(-1)
      expect(exec).toMatch(/^-ERR in a cluster, a command .* 12 MiB .* nothing was written/)
    }
    expect(await replies(other!, 'EXISTS a b d', 'MSET a 1 b 2 d 3')).toEqual([':0\r\n', '+OK\r\n'])
  })

  test('the memory of a transaction counts until its reply is sent', async () => {
    let answer = () => {}
    const partitions = {
      transact: () =>
        new Promise((resolve) => {
          answer = () => resolve({ reply: Buffer.from([0, 1, 5, 0, 0, 0, ...Buffer.from('+OK\r\n')]), version: 1 })
        }),
    }
    const server = serverWith(partitions)
    onTestFinished(() => server.close(0))
    const { port } = await server.listen(0, '127.0.0.1')
    const client = await connect(port)
    client.send(commands('MULTI', `SET a ${'x'.repeat(50_000)}`, 'EXEC'))
    await client.replies(2)
    await (await connect(port)).call('PING')
    expect(server.clientBytes).toBeGreaterThan(50_000)
    answer()
    expect(await client.replies(1)).toEqual(['*1\r\n+OK\r\n'])
    expect(server.clientBytes).toBe(0)
  })

  test.each([
    ['unavailable', /^-TRYAGAIN /],
    ['uncertain', /^-UNCERTAIN /],
    ['too long', /^-ERR .*12 MiB/],
    ['refused', /^-MISCONF /],
  ] as const)(
    'if the outcome of EXEC is "%s", the client hears it, and the transaction has ended',
    async (outcome, reply) => {
      const partitions = {
        ask: () => Promise.resolve({ reply: Buffer.from([0, 7]), version: 1 }),
        transact: () => Promise.reject(partitionError(outcome)),
      }
      const server = serverWith(partitions)
      onTestFinished(() => server.close(0))
      const client = await connect((await server.listen(0, '127.0.0.1')).port)
      const all = await replies(client, 'WATCH a', 'MULTI', 'SET a 1', 'EXEC', 'EXEC', 'MULTI', 'PING', 'EXEC')
      expect(all[3]).toMatch(reply)
      // The second transaction watches no key, so it needs no leader.
      expect(all.slice(4)).toEqual(['-ERR EXEC without MULTI\r\n', '+OK\r\n', '+QUEUED\r\n', '*1\r\n+PONG\r\n'])
      expect(server.clientBytes).toBe(0)
    },
  )

  test('transactions that have begun before the second node joins', async () => {
    const config = { peerPort: 0, partitions: testPartitions, requestTimeoutMs: 30_000 }
    const { node } = await testNode({ ...config, machine: 'a' })
    const [watching, listing, writing] = [0, 0, 0].map(() => connect(node.resp.port))
    await (await writing)!.call('MSET', 'a', '1', 'b', '1')
    await replies((await watching)!, 'WATCH a absent', 'MULTI', 'SET a 2')
    await replies((await listing)!, 'MULTI', 'SET a 3', 'KEYS *')
    await replies((await writing)!, 'WATCH absent', 'MULTI', 'INCR a', 'INCR b')
    await testNode({ ...config, machine: 'b', join: [`127.0.0.1:${node.peers!.port}`] })
    while (!node.partitions!.isClustered) await delay(10)
    // Versions change when the cluster forms, so the watched key counts as changed.
    expect(await (await watching)!.call('EXEC')).toBe('*-1\r\n')
    expect(await (await listing)!.call('EXEC')).toMatch(/^-EXECABORT .*KEYS uses all keys/)
    expect(await (await writing)!.call('EXEC')).toBe('*2\r\n:2\r\n:2\r\n')
  })
})

test('MGET of several partitions that is too long for a message returns repeated keys in their places', async () => {
  const client = await connect(cluster.nodes[2]!.resp.port)
  const keys = Array.from({ length: 20 }, (_, i) => `long:${i}`)
  const [first, second] = [0, 1].map((partition) =>
    keys.find((key) => partitionOfSlot(slotOfKey(Buffer.from(key), 0, key.length), testPartitions) === partition),
  ) as [string, string]
  for (const key of [first, second]) await client.call('SET', key, key.padEnd(2 ** 20, '.'))
  const requested = Array.from({ length: 14 }, (_, i) => (i % 2 === 0 ? first : second))
  const values = stringsIn(await client.call('MGET', ...requested))
  expect(values.map((value) => [value?.length, value?.split('.', 1)[0]])).toEqual(
    requested.map((key) => [2 ** 20, key]),
  )
})
