import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MemoryStore } from '@caskade/engine'
import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { afterEach, describe, expect, onTestFinished, test } from 'vitest'
import { argumentsOf } from '../keyspace/command-arguments.js'
import { channelsIn, readsAllKeys } from '../redis/acl-checks.js'
import { changeStreamVariants } from '../redis/commands/change-stream-commands.js'
import { createTestCluster } from '../testing/test-cluster.js'
import { RespServer, type RespServerOptions } from './resp-server.js'

const mib = 1024 * 1024
const servers: RespServer[] = []
const clients: RespClient[] = []

async function start(
  options: Partial<RespServerOptions> = {},
): Promise<{ server: RespServer; connect: () => Promise<RespClient> }> {
  const server = new RespServer({ store: new MemoryStore(), ...options })
  servers.push(server)
  const { port } = await server.listen(0, '127.0.0.1')
  const connect = async () => {
    const client = await RespClient.connect(port)
    clients.push(client)
    return client
  }
  return { server, connect }
}

afterEach(async () => {
  for (const client of clients.splice(0)) client.close()
  for (const server of servers.splice(0)) await server.close(0)
})

/** Writes `bytes` repeatedly until `total` is sent or the server closes the connection. */
async function flood(client: RespClient, bytes: Buffer, total: number): Promise<number> {
  let sent = 0
  while (sent < total && !client.closed) {
    const flowing = client.socket.write(bytes)
    sent += bytes.length
    if (!flowing)
      await new Promise<void>((resolve) => {
        const done = () => {
          client.socket.off('drain', done).off('close', done)
          resolve()
        }
        client.socket.once('drain', done).once('close', done)
      })
  }
  return sent
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 20))
}

describe('memory is bounded', () => {
  test('a line of 1 GiB is refused after 64 KiB', async () => {
    const { server, connect } = await start()
    const client = await connect()
    const before = process.memoryUsage().rss
    const sent = await flood(client, Buffer.alloc(64 * 1024, 120), 1024 * mib)
    expect(sent).toBeLessThan(64 * mib)
    await until(() => server.connections === 0)
    expect(process.memoryUsage().rss - before).toBeLessThan(100 * mib)
    expect(server.clientBytes).toBe(0)
  })

  test('a header that announces a billion arguments is refused', async () => {
    const { server, connect } = await start()
    const client = await connect()
    client.send('*1000000000\r\n')
    expect(await client.untilClosed()).toBe('-ERR Protocol error: invalid multibulk length\r\n')
    expect(server.counters.protocolErrors).toBe(1)
  })

  test('a command with many large arguments is refused at the query limit', async () => {
    const { server, connect } = await start({ limits: { queryBytesMax: 4 * mib }, valueBytesMax: mib })
    const client = await connect()
    client.send('*1000\r\n$4\r\nMSET\r\n')
    const one = Buffer.concat([Buffer.from(`$${mib}\r\n`), Buffer.alloc(mib, 120), Buffer.from('\r\n')])
    const sent = await flood(client, one, 500 * mib)
    expect(sent).toBeLessThan(100 * mib)
    await until(() => server.connections === 0)
    expect(server.clientBytes).toBe(0)
  })

  test('an announced length takes no memory', async () => {
    const { server, connect } = await start()
    for (let i = 0; i < 50; i++) (await connect()).send(`*3\r\n$3\r\nSET\r\n$1\r\na\r\n$${8 * mib}\r\nx`)
    await until(() => server.connections === 50 && server.counters.reads >= 50)
    expect(server.clientBytes).toBeLessThan(50 * 1024)
  })

  test('an idle connection keeps nothing of its last command', async () => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc')
    const { connect } = await start()
    const command = encodeCommand(['PING', 'a', 'x'.repeat(4 * mib)])
    collect()
    const before = process.memoryUsage().arrayBuffers
    for (let i = 0; i < 40; i++) {
      const client = await connect()
      client.send(Buffer.concat([Buffer.from('PING\r\n'.repeat(i)), command]))
      await client.replies(i + 1)
    }
    const kept = () => collect() ?? process.memoryUsage().arrayBuffers - before
    await expect.poll(kept, { timeout: 10_000 }).toBeLessThan(20 * mib)
  })

  /** Returns the heap and buffer bytes that this process still uses after garbage collection. */
  function retainedBytes(): number {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc')
    collect()
    collect()
    const { heapUsed, arrayBuffers } = process.memoryUsage()
    return heapUsed + arrayBuffers
  }

  test.for([
    { what: 'replies', outputBytesSoft: 256 * mib, pieces: ['PING\r\n'] },
    { what: 'commands', outputBytesSoft: mib, pieces: [...'PING\r\n'] },
  ])('$what that wait for a client take memory by their size, however they are cut', async (limit) => {
    const store = new MemoryStore()
    store.putSync(Buffer.from('big'), Buffer.alloc(8 * mib))
    const { server, connect } = await start({ store, limits: { outputBytesSoft: limit.outputBytesSoft } })
    const client = await connect()
    client.socket.setNoDelay(true).pause()
    const sendSeparately = async (piece: string) => {
      const received = server.counters.bytesReceived + piece.length
      client.send(piece)
      while (server.counters.bytesReceived < received) await new Promise(setImmediate)
    }
    await sendSeparately('GET big\r\n'.repeat(3))
    for (let i = 0; i < 100; i++) for (const piece of limit.pieces) await sendSeparately(piece)
    const before = retainedBytes() - server.clientBytes
    const commands = 30_000 / limit.pieces.length
    for (let i = 0; i < commands; i++) for (const piece of limit.pieces) await sendSeparately(piece)
    expect(retainedBytes() - server.clientBytes - before).toBeLessThan(2 * mib)
    client.socket.resume()
    expect((await client.replies(103 + commands)).slice(3).join('')).toBe('+PONG\r\n'.repeat(100 + commands))
  })

  test('the rights for many channels are checked without an object for each', async () => {
    const { connect } = await start()
    const client = await connect()
    const channels = Array<string>(1000).fill('a')
    expect(channelsIn(argumentsOf(['SUBSCRIBE', ...channels]), 'channel')).toHaveLength(1)
    await client.call('ACL', 'SETUSER', 'ada', 'on', 'nopass', '+@all', '&a')
    await client.call('AUTH', 'ada', 'any')
    expect(await client.call('SUBSCRIBE', ...channels, 'b')).toContain('NOPERM')
  })

  test('the rights for too many change streams are checked without an object for each', () => {
    const names = Array.from({ length: 1000 }, (_, i) => `__changes__:${i}`)
    expect(changeStreamVariants.xread!.aclChecks!(argumentsOf(['XREAD', 'STREAMS', ...names]))).toEqual(readsAllKeys())
  })

  test('a blocking command with too many keys for the memory of clients is closed', async () => {
    const { server, connect } = await start({ limits: { clientsBytesMax: mib } })
    const client = await connect()
    expect(await client.call('BLPOP', ...Array.from({ length: 10_000 }, (_, i) => `${i}`), '0')).toBe('')
    expect([server.counters.clientsEvicted, server.clientBytes]).toEqual([1, 0])
  })

  test('a connection that does not authenticate is closed', async () => {
    const { connect } = await start({ password: 'secret', limits: { frameTimeoutMs: 4500 } })
    const [known, stranger] = [await connect(), await connect()]
    await known.call('AUTH', 'secret')
    expect(await stranger.untilClosed()).toBe('')
    await known.call('RESET')
    await new Promise((resolve) => setTimeout(resolve, 1100))
    await known.call('AUTH', 'secret')
    expect(await known.call('PING')).toBe('+PONG\r\n')
  })

  test('a client that never reads its replies must wait, and is closed later', async () => {
    const store = new MemoryStore()
    store.putSync(Buffer.from('big'), Buffer.alloc(mib))
    const { server, connect } = await start({ store, limits: { slowReaderMs: 500 } })
    const client = await connect()
    client.socket.pause()
    const other = await connect()
    const before = process.memoryUsage().rss
    const flooding = flood(
      client,
      Buffer.concat(Array.from({ length: 1000 }, () => encodeCommand(['GET', 'big']))),
      100 * mib,
    )
    await until(() => server.clientBytes > mib)
    expect(server.clientBytes).toBeLessThan(4 * mib)
    expect(await other.call('PING')).toBe('+PONG\r\n')
    await until(() => server.counters.slowReadersCut === 1)
    client.close()
    await flooding
    await until(() => server.connections === 1)
    expect(process.memoryUsage().rss - before).toBeLessThan(200 * mib)
    expect(server.clientBytes).toBe(0)
  })

  test('when all clients together use too much memory, the largest is closed', async () => {
    const { server, connect } = await start({ limits: { clientsBytesMax: 4 * mib } })
    const [small, large] = [await connect(), await connect()]
    small.send(`*2\r\n$4\r\nECHO\r\n$${mib}\r\n${'x'.repeat(1000)}`)
    await until(() => server.clientBytes > 0)
    large.send(`*2\r\n$4\r\nECHO\r\n$${8 * mib}\r\n`)
    large.send(Buffer.alloc(6 * mib, 120))
    expect(await large.untilClosed()).toBe('')
    expect(server.counters.clientsEvicted).toBe(1)
    small.send(`${'x'.repeat(mib - 1000)}\r\n`)
    expect((await small.replies(1))[0]).toHaveLength(mib + `$${mib}\r\n\r\n`.length)
  })

  test('the reply of KEYS counts while it is collected', async () => {
    const store = new MemoryStore()
    for (let i = 0; i < 20_000; i++) store.putSync(Buffer.from(`${'x'.repeat(100)}${i}`), Buffer.from('v'))
    const { server, connect } = await start({ store, limits: { clientsBytesMax: mib } })
    const [busy, other] = [await connect(), await connect()]
    busy.send('KEYS *\r\n')
    expect(await busy.untilClosed()).toBe('')
    expect(server.counters.clientsEvicted).toBe(1)
    expect(await other.call('DBSIZE')).toBe(':20000\r\n')
    expect(server.clientBytes).toBe(0)
  })

  test('a connection that stops inside a command, or sends it very slowly, is closed', async () => {
    const { server, connect } = await start({ limits: { frameTimeoutMs: 1500 } })
    const [silent, trickling, idle] = [await connect(), await connect(), await connect()]
    silent.send('*2\r\n$4\r\nECHO\r\n$10\r\nabc')
    trickling.send('*2\r\n$4\r\nECHO\r\n$1000\r\n')
    const timer = setInterval(() => trickling.send('x'), 200)
    await idle.call('PING')
    expect(await silent.untilClosed()).toBe('')
    expect(await trickling.untilClosed()).toBe('')
    clearInterval(timer)
    expect(server.counters.unfinishedFramesCut).toBe(2)
    expect(await idle.call('PING')).toBe('+PONG\r\n')
  })

  test('an idle connection is closed only with CONFIG SET timeout', async () => {
    const { server, connect } = await start()
    const client = await connect()
    await client.call('CONFIG', 'SET', 'timeout', '1')
    expect(await client.untilClosed()).toBe('')
    expect(server.counters.idleClosed).toBe(1)
  })

  test('other clients are served during a huge pipeline', async () => {
    const { server, connect } = await start()
    const [busy, other] = [await connect(), await connect()]
    await other.call('PING')
    const commands = 100_000
    busy.send(Buffer.from('PING\r\n'.repeat(commands)))
    let turns = 0
    while (server.counters.commands < commands) {
      await other.call('PING')
      turns++
    }
    // The busy connection yields after at most 1024 commands, so PINGs must get through in between. The factor 20
    // allows for each PING taking several event loop turns.
    expect(turns).toBeGreaterThan(commands / 1024 / 20)
    expect(await busy.replies(commands)).toHaveLength(commands)
  })
})

describe('memory is bounded at a node that leads nothing', () => {
  async function connectToCluster() {
    const { nodes, close } = await createTestCluster()
    onTestFinished(close)
    const [client, other] = [
      await RespClient.connect(nodes[2]!.resp.port),
      await RespClient.connect(nodes[2]!.resp.port),
    ]
    clients.push(client, other)
    expect(await other.call('CONFIG', 'SET', 'maxmemory-clients', '48mb')).toBe('+OK\r\n')
    await other.call('SET', 'big', 'x'.repeat(mib))
    return { client, other }
  }

  test('a pipeline of long replies after a short one is served, although they do not fit into memory together', async () => {
    const { client } = await connectToCluster()
    await client.call('SET', 'small', '1')
    client.send('GET big\r\n'.repeat(100))
    for (let i = 0; i < 100; i++) expect((await client.replies(1))[0]?.length).toBe(mib + 12)
  })

  test('a client that never reads its replies must wait, and others are served', async () => {
    const { client, other } = await connectToCluster()
    client.socket.pause()
    client.send('GET big\r\n'.repeat(5000))
    const unsent = async () =>
      Math.max(...[...(await other.call('CLIENT', 'LIST')).matchAll(/ omem=(\d+)/g)].map(([, n]) => Number(n)))
    await expect.poll(unsent, { timeout: 30_000 }).toBeGreaterThan(mib)
    for (let i = 0; i < 20; i++) expect(await other.call('INCR', 'n')).toBe(`:${i + 1}\r\n`)
    const bytes = await unsent()
    expect(bytes).toBeGreaterThan(mib)
    expect(bytes).toBeLessThan(16 * mib)
  })
})
