import { SeededRandom } from '@caskade/engine/testing'
import { encodeCommand } from '@caskade/loadgen/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from '../../node.js'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { clientOf } from '../../testing/api-client.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'
import { testNode } from '../../testing/test-node.js'
import { defaultLimits } from '../resp-limits.js'

const config = { requestTimeoutMs: 60_000, clusterSecret: { secrets: ['users need it'] } }
const encodeCommands = (commands: string[][]) => Buffer.concat(commands.map(encodeCommand))
let standalone: TestCluster
let cluster: TestCluster
let keyNumber = 0

async function startCluster(options: Parameters<typeof createTestCluster>[0]): Promise<TestCluster> {
  const started = await createTestCluster({ partitions: 2, config, ...options })
  onTestFinished(() => started.close())
  return started
}

const { recentReadMs } = defaultLimits
afterAll(() => void Object.assign(defaultLimits, { recentReadMs }))

beforeAll(async () => {
  // These tests count invalidations, so none may be repeated while they run.
  defaultLimits.recentReadMs = 3_600_000
  standalone = await createTestCluster({ nodes: 1, partitions: 2, config })
  cluster = await createTestCluster({ nodes: 3, partitions: 2, config })
})
afterAll(() => Promise.all([standalone?.close(), cluster?.close()]))

/** All keys of a test are in one partition, so their invalidations arrive in order. */
const newKey = (): string => `{a}${keyNumber++}`

/** A RESP3 connection that separates invalidations from replies. The invalidation of all keys is `_`. */
async function trackingClient(node: Node, options = '', writerNode = node) {
  const client = await redisClient(node)
  const writer = await redisClient(writerNode)
  let invalidated: string[] = []
  async function next(): Promise<string | undefined> {
    const [text] = await client.read(1)
    const key = /^>2 invalidate (?:\*1 )?(.*)$/s.exec(text!)?.[1]
    if (key === undefined) return text
    invalidated.push(key)
    return undefined
  }
  async function pipeline(...commands: string[][]): Promise<string[]> {
    client.raw.send(encodeCommands(commands))
    const replies: string[] = []
    while (replies.length < commands.length) {
      const reply = await next()
      if (reply !== undefined) replies.push(reply)
    }
    return replies
  }
  const all = (...commands: string[]) => pipeline(...commands.map((command) => command.split(' ')))
  const last = async (...commands: string[]) => (await all(...commands)).at(-1)!
  /** Waits for the key's invalidation, and returns all that have arrived since the last call. */
  async function until(key: string): Promise<string[]> {
    while (!invalidated.includes(key)) expect(await next()).toBeUndefined()
    const keys = invalidated
    invalidated = []
    return keys
  }
  /** Returns the invalidations that earlier writes have caused. It waits for that of a later write. */
  async function settled(): Promise<string[]> {
    const key = newKey()
    await all(...(options.includes('OPTIN') ? ['CLIENT CACHING YES'] : []), `GET ${key}`)
    await writer.last(`SET ${key} 1`)
    return (await until(key)).filter((each) => each !== key)
  }
  expect(await last('HELLO 3', `CLIENT TRACKING ON ${options}`.trim())).toBe('+OK')
  return { client, writer, pipeline, all, last, until, settled }
}

const member = (leads: boolean) => () =>
  cluster.nodes.find((node) => (node === cluster.leaderOf('{a}')) === leads)!.server
const alone = () => standalone.nodes[0]!.server
const routes = [
  { route: 'on a standalone node', node: alone, other: alone },
  { route: 'at the leader', node: member(true), other: member(false) },
  { route: 'at another node', node: member(false), other: member(true) },
]

describe.each(routes)('$route', ({ node, other }) => {
  const connect = (options = '') => trackingClient(node(), options, other())

  test.each([
    ['SET KEY old', 'GET KEY', 'SET KEY new'],
    ['DEL KEY', 'GET KEY', 'SET KEY new'],
    ['SET KEY old', 'MGET {b}other KEY', 'DEL KEY'],
    ['SET KEY old', 'TTL KEY', 'EXPIRE KEY 1000'],
    ['SET KEY old', 'EXISTS KEY', 'RENAME KEY {b}renamed'],
    ['SET KEY old', 'STRLEN KEY', 'MSET {b}first 1 KEY new'],
    ['SET KEY old', 'GET KEY', 'MOVE KEY 3'],
    ['SET KEY old', 'GET KEY', "EVAL redis.call('set','KEY',1) 0"],
    ['HSET KEY a 1', 'HGETALL KEY', 'HSET KEY a 2'],
    [`RPUSH KEY ${'element '.repeat(5000)}last`, 'LINDEX KEY 2500', 'LSET KEY 2500 replace'],
    ['XADD KEY 1-1 a 1', 'XREAD STREAMS KEY 0', 'XADD KEY 2-1 a 1'],
    ['SET KEY old', "EVAL_RO return(redis.call('get',KEYS[1])) 1 KEY", 'APPEND KEY x'],
    ['SET KEY old', "EVAL return(redis.call('get',KEYS[1])) 1 KEY", 'APPEND KEY x'],
  ])('case %#: one invalidation follows a read and a write', async (...commands) => {
    const key = newKey()
    const [create, read, write] = commands.map((command) => command.replace(/\bKEY\b/g, key))
    const { writer, last, settled } = await connect()
    await writer.last(create!)
    expect(await last(read!)).not.toMatch(/^-/)
    expect(await settled()).toEqual([])
    expect(await writer.last(write!)).not.toMatch(/^-/)
    expect(await settled()).toEqual([key])
    await writer.last(`SET ${key} again`)
    expect(await settled()).toEqual([])
  })

  test('HTTP writes, prefix deletions and restored records invalidate', async () => {
    const { all, writer, until } = await connect()
    const { ask } = clientOf(other())
    const key = `http:${keyNumber++}`
    await writer.last(`SET ${key} old`)
    const [payload] = (await writer.raw.call('DUMP', key)).split(/^\$\d+\r\n/).slice(1)
    for (const write of [
      () => ask('PUT', `/api/v1/kv/${key}`, '{"value":1}'),
      () => ask('DELETE', `/api/v1/kv/${key}`),
      () => writer.raw.call('RESTORE', key, '0', Buffer.from(payload!.slice(0, -2), 'latin1')),
      () => ask('POST', '/api/v1/kv/batch/clear?prefix=http:'),
    ]) {
      await all(`GET ${key}`)
      await write()
      expect(await until(key)).toEqual([key])
    }
  })

  test('a key that expires is invalidated, also in another database', async () => {
    const { all, writer, until } = await connect()
    const key = newKey()
    await writer.all('SELECT 5', `SET ${key} old EX 100`)
    expect(await all('SELECT 5', `GET ${key}`)).toEqual(['+OK', 'old'])
    for (const nodes of [standalone, cluster]) nodes.advance(101_000)
    expect(await until(key)).toEqual([key])
  })

  test('a flush invalidates everything, after its own reply', async () => {
    const { client, all, writer, until } = await connect()
    const key = newKey()
    await all(`SET ${key} old`, `GET ${key}`)
    await writer.last('FLUSHALL')
    expect(await until(node() === other() ? '_' : key)).toHaveLength(1)
    await all(`SET ${key} old`, `GET ${key}`)
    expect(await client.all('FLUSHDB')).toEqual(['+OK'])
    expect(await client.read(1)).toEqual(['>2 invalidate _'])
  })

  test("the invalidation of a client's own write arrives with the reply", async () => {
    const { client, all, settled } = await connect()
    const key = newKey()
    for (const [before, write] of [
      ['PING', 'SET KEY 1'],
      ['PING', 'MULTI,INCR KEY,EXEC'],
      ['PING', 'MSET {b}x 1 KEY 1'],
      ['DEL KEY,SELECT 1,SET KEY 1,SELECT 0', 'MULTI,SELECT 1,MOVE KEY 0,SELECT 0,EXEC'],
      ['DEL KEY,XGROUP CREATE KEY g 0 MKSTREAM,XADD KEY * a 1', 'XREADGROUP GROUP g c STREAMS KEY >'],
    ]) {
      await all(...before!.replaceAll('KEY', key).split(','), `TYPE ${key}`)
      await client.all(...write!.replaceAll('KEY', key).split(','))
      expect(await client.all('PING')).toEqual([`>2 invalidate *1 ${key}`])
      await client.read(1)
    }
    expect(await settled()).toEqual([])
  })

  test('a MOVE of a key that is too long for its target keeps the connection open', async () => {
    const { all } = await trackingClient(node())
    expect(await all(`GET ${newKey()}`, `MOVE ${'k'.repeat(65_535)} 1`, 'PING')).toEqual(['_', ':0', '+PONG'])
  })

  test('only keys that were read are tracked', async () => {
    const { all, writer, settled } = await connect()
    const key = newKey()
    await all(`SET ${key} 1`, `INCR ${key}`, `EVAL redis.call('incr',KEYS[1]) 1 ${key}`, `GET ${key} too-many`)
    await all('MULTI', `GET ${key}`, 'DISCARD', 'SELECT 1', `GET ${key}`, 'SELECT 0')
    await writer.last(`SET ${key} 2`)
    expect(await settled()).toEqual([])
  })

  test('a user learns nothing of forbidden keys, nor of those that the previous user has read', async () => {
    const { all, last, writer, until, settled } = await connect()
    await last('ACL SETUSER reader on >secret ~{a}* +@all')
    await all('GET secret:1', 'AUTH reader secret')
    expect(await until('_')).toEqual(['_'])
    expect(await last('GET secret:2')).toMatch(/^-NOPERM/)
    await writer.all('SET secret:1 1', 'SET secret:2 1')
    expect(await settled()).toEqual([])
  })

  test.each([
    ['OPTIN', 'YES'],
    ['OPTOUT', 'NO'],
  ])('%s: CLIENT CACHING %s applies to the next command or transaction', async (mode, answer) => {
    const { all, writer, settled } = await connect(mode)
    const [single, after, first, second, afterExec] = Array.from({ length: 5 }, newKey)
    await all(`CLIENT CACHING ${answer}`, `GET ${single}`, `GET ${after}`)
    await all(`CLIENT CACHING ${answer}`, 'MULTI', `PTTL ${first}`, `GET ${second}`, 'EXEC', `GET ${afterExec}`)
    expect(await settled()).toEqual([])
    await writer.all(...[single, after, first, second, afterExec].map((key) => `SET ${key} 1`))
    expect(await settled()).toEqual(mode === 'OPTIN' ? [single, first, second] : [after, afterExec])
  })

  test('reads that follow CLIENT CACHING inside MULTI, or that block, are invalidated', async () => {
    const { all, writer, until } = await connect('OPTIN')
    const [key, stream] = [newKey(), newKey()]
    await all('MULTI', 'CLIENT CACHING YES', `GET ${key}`, 'EXEC')
    await writer.all(`SET ${key} 1`, `XADD ${stream} 1-1 a 1`)
    await until(key)
    await all('CLIENT CACHING YES', `XREAD BLOCK 0 STREAMS ${stream} 0`)
    await writer.last(`XADD ${stream} 2-1 a 1`)
    await until(stream)
  })

  test("NOLOOP hides the client's own writes, and no others", async () => {
    const { all, writer, until, settled } = await connect('NOLOOP')
    const second = await connect()
    const key = newKey()
    await Promise.all([all(`GET ${key}`), second.all(`GET ${key}`)])
    await all(`SET ${key} 1`, `INCR ${key}`, 'MULTI', `INCR ${key}`, `INCR ${key}`, 'EXEC')
    await all(`EVAL redis.call('incr',KEYS[1]) 1 ${key}`)
    expect([await settled(), await second.settled()]).toEqual([[], [key]])
    await Promise.all([writer.last(`SET ${key} other`), all(`SET ${key} own NX`)])
    expect(await settled()).toEqual([key])
    await all(`GET ${key}`, `SET ${key} own EX 100`)
    for (const nodes of [standalone, cluster]) nodes.advance(101_000)
    expect(await until(key)).toEqual([key])
  })

  test('a read that has blocked is invalidated after its reply, even if its key has changed meanwhile', async () => {
    const { client, writer, until } = await connect()
    const key = newKey()
    client.raw.send(`XREAD BLOCK 0 STREAMS ${key} 1-1\r\n`)
    await expect.poll(() => writer.last('CLIENT LIST')).toMatch(/flags=bt /)
    await writer.last(`XADD ${key} 1-1 a 1`)
    await writer.last(`XADD ${key} 2-1 a 1`)
    while ((await client.read(1))[0]!.startsWith('>'));
    await writer.last(`XADD ${key} 3-1 a 1`)
    expect(await until(key)).toEqual([key])
  })

  test.each([
    ["return(redis.call('get',KEYS[1]..'x'))", 'SET KEYx 1'],
    ["return(redis.call(ARGV[1],'KEYx'))", 'SET KEYx 1'],
    ["redis.call('select',2)return(redis.call('get',KEYS[1]))", 'SELECT 2,SET KEY 1'],
  ])('the reply of %s is invalidated', async (script, writes) => {
    const { last, writer, settled } = await connect()
    const key = newKey()
    expect(await last(`EVAL ${script.replace('KEYx', `${key}x`)} 1 ${key} get`)).toBe('_')
    const early = await settled()
    await writer.all(...writes.replace('KEY', key).split(','), 'SELECT 0')
    expect([...early, ...(await settled())]).toEqual([node() === other() ? expect.stringContaining(key) : '_'])
  })

  test('a transaction that fails, and a script that may not read, track nothing', async () => {
    const { all, last, writer, settled } = await connect()
    const [key, watched] = [newKey(), newKey()]
    expect(await last('MULTI', `GET ${key}`, 'GET', 'EXEC')).toMatch(/^-EXECABORT/)
    await all(`WATCH ${watched}`)
    await writer.last(`SET ${watched} 1`)
    expect(await last('MULTI', `GET ${key}`, 'EXEC')).toBe('_')
    await all('ACL SETUSER blind on >secret ~* +@all -strlen', 'AUTH blind secret')
    expect(await last(`EVAL return(redis.call('strlen',KEYS[1])) 1 ${key}`)).toMatch(/^-/)
    await writer.last(`SET ${key} 1`)
    expect(await settled()).toEqual([])
  })

  test('a blocked client gets its invalidations', async () => {
    const { client, all, writer, until } = await connect()
    const key = newKey()
    await all(`GET ${key}`)
    client.raw.send(`BLPOP ${newKey()} 0\r\n`)
    await expect.poll(() => writer.last('CLIENT LIST')).toMatch(/flags=bt /)
    await writer.last(`SET ${key} 1`)
    expect(await until(key)).toEqual([key])
  })

  test('the table is bounded, and empty once no client tracks', async () => {
    const { all, last, settled, writer } = await connect()
    const info = async () => (await last('INFO')).match(/tracking_(clients|total_keys|total_items):\d+/g)!.join(' ')
    const keys = Array.from({ length: 5 }, newKey)
    await last('CONFIG SET tracking-table-max-keys 3')
    onTestFinished(async () => void (await last('CONFIG SET tracking-table-max-keys 1000000')))
    for (const key of keys) await all(`GET ${key}`)
    expect(await info()).toBe('tracking_clients:1 tracking_total_keys:3 tracking_total_items:3')
    expect(await settled()).toEqual(keys.slice(0, 3))
    await last('CLIENT TRACKING OFF')
    expect(await info()).toBe('tracking_clients:0 tracking_total_keys:0 tracking_total_items:0')
    await expect.poll(() => [node(), other()].map(({ store }) => store.writeListener)).toEqual([undefined, undefined])
    await writer.last(`SET ${keys[4]} 1`)
  })

  test('keys that fill several messages between nodes are each invalidated once', async () => {
    const { pipeline, writer, settled } = await connect()
    const keys = Array.from({ length: 70 }, () => newKey().padEnd(10_000, '.'))
    await pipeline(['MGET', ...keys])
    expect(await settled()).toEqual([])
    await writer.raw.call('MSET', ...keys.flatMap((key) => [key, '1']))
    expect(await settled()).toEqual(keys)
  })

  test('many keys are dropped over several turns, and are tracked again meanwhile', async () => {
    const { pipeline, all, last, writer, until } = await connect()
    const keys = Array.from({ length: 9000 }, newKey)
    // The nodes share a thread. One long read could cost the leader its lease, which invalidates its keys.
    for (let i = 0; i < keys.length; i += 500) await pipeline(['MGET', ...keys.slice(i, i + 500)])
    await all('CLIENT TRACKING OFF', 'CLIENT TRACKING ON', `GET ${keys.at(-1)}`)
    await writer.all(`SET ${keys.at(-2)} 1`, `SET ${keys.at(-1)} 1`)
    expect(await until(keys.at(-1)!)).toEqual([keys.at(-1)])
    await expect.poll(() => last('INFO stats')).toContain('tracking_total_keys:0 tracking_total_items:0')
  })

  test('pipelined reads under concurrent writes leave no old value in the cache', async () => {
    const { client, writer, last } = await connect()
    const random = new SeededRandom(1)
    const keys = Array.from({ length: 8 }, (_, i) => `racing:${i}`)
    const cache = new Map<string, string>()
    async function read(wanted: string[]): Promise<void> {
      client.raw.send(encodeCommands([...wanted.map((key) => ['GET', key]), ['PING']]))
      for (let i = 0; i <= wanted.length;) {
        const [text = ''] = await client.read(1)
        if (text.startsWith('>')) cache.delete(text.split(' ').at(-1)!)
        else if (i++ < wanted.length) cache.set(wanted[i - 1]!, text)
      }
    }
    for (let round = 0; round < 150; round++) {
      const writes = Array.from({ length: 4 }, () => `INCR ${random.pick(keys)}`)
      await Promise.all([writer.all(...writes), read(keys.filter((key) => !cache.has(key)))])
    }
    const values = await writer.all(...keys.map((key) => `GET ${key}`))
    const stale = () => keys.filter((key, i) => cache.has(key) && cache.get(key) !== values[i])
    await expect.poll(() => read([]).then(stale)).toEqual([])
    expect(await last('RESET')).toBe('+RESET')
  })
})

test('options are checked, and reported', async () => {
  const { last } = await redisClient(alone())
  const off = '%3 flags ~1 off redirect :-1 prefixes *0'
  for (const [command, reply] of [
    ['CLIENT TRACKING ON', '-ERR CLIENT TRACKING needs RESP3: send HELLO 3 first'],
    ['HELLO 3', /^%7/],
    ['CLIENT TRACKING ON BCAST PREFIX a', /^-ERR CLIENT TRACKING BCAST is not supported/],
    ['CLIENT TRACKING ON REDIRECT 1', /^-ERR CLIENT TRACKING REDIRECT is not supported/],
    ['CLIENT TRACKING ON PREFIX a', /^-ERR PREFIX option requires BCAST/],
    ['CLIENT TRACKING ON OPTIN OPTOUT', "-ERR You can't use both OPTIN and OPTOUT"],
    ['CLIENT TRACKING ON PREFIX', '-ERR syntax error'],
    ['CLIENT TRACKING ON ALWAYS', '-ERR syntax error'],
    ['CLIENT TRACKING MAYBE', '-ERR syntax error'],
    ['CLIENT CACHING YES', /^-ERR CLIENT CACHING can be called only/],
    ['CLIENT TRACKINGINFO', off],
    ['CLIENT TRACKING on optin noloop', '+OK'],
    ['CLIENT TRACKING ON OPTOUT', /^-ERR You can't switch OPTIN\/OPTOUT mode/],
    ['CLIENT CACHING NO', /^-ERR CLIENT CACHING NO is only valid .* OPTOUT mode/],
    ['CLIENT CACHING MAYBE', '-ERR syntax error'],
    ['CLIENT CACHING YES', '+OK'],
    ['CLIENT TRACKINGINFO', '%3 flags ~4 on optin caching-yes noloop redirect :0 prefixes *0'],
    ['CLIENT INFO', / flags=t .* redir=0 /],
    ['HELLO 2', /^-ERR cannot switch to RESP2/],
    ['CLIENT TRACKING ON', '+OK'],
    ['CLIENT TRACKINGINFO', '%3 flags ~1 on redirect :0 prefixes *0'],
    ['CLIENT TRACKING ON OPTOUT', '+OK'],
    ['CLIENT HELP', /TRACKING \(ON\|OFF\)/],
    ['RESET', '+RESET'],
    ['CLIENT GETREDIR', ':-1'],
  ] as const)
    expect(await last(command), command).toMatch(reply)
})

test.each(['lsm', 'bitcask'] as const)('eviction and the undeclared reads of a script, with %s', async (store) => {
  const { node } = await testNode({ store })
  const { all, writer, until, settled } = await trackingClient(node)
  await all("EVAL redis.call('set','hidden',1)redis.call('get','hidden') 0")
  expect(await settled()).toEqual([])
  await writer.last('SET hidden 2')
  expect(await until('hidden')).toEqual(['hidden'])
  await all('GET hidden')
  expect(await writer.last('CONFIG SET maxmemory 1 maxmemory-policy allkeys-lru')).toBe('+OK')
  expect(await until('hidden')).toEqual(['hidden'])
})

test('on a standalone node, an invalidation precedes the pop or message that a later command causes', async () => {
  const { client, all, writer } = await trackingClient(alone())
  const [key, queue] = [newKey(), newKey()]
  await all(`GET ${key}`)
  client.raw.send(`BLPOP ${queue} 0\r\n`)
  await expect.poll(() => writer.last('CLIENT LIST')).toMatch(/flags=bt /)
  await writer.all(`SET ${key} 1`, `RPUSH ${queue} job`)
  expect(await client.read(2)).toEqual([`>2 invalidate *1 ${key}`, `*2 ${queue} job`])
  await all(`GET ${key}`, 'SUBSCRIBE news')
  await writer.all(`SET ${key} 2`, 'PUBLISH news changed')
  expect(await client.read(2)).toEqual([`>2 invalidate *1 ${key}`, '>3 message news changed'])
})

test('an invalidation that waits for a slow reply is sent before it and after it', async () => {
  const { client, all, writer } = await trackingClient(member(false)())
  const key = newKey()
  await all(`GET ${key}`)
  const partitions = member(false)().partitions!
  const { transact } = Object.getPrototypeOf(partitions) as typeof partitions
  let release: (() => void) | undefined
  vi.spyOn(partitions, 'transact').mockImplementationOnce(async (...parameters) => {
    const response = await transact.apply(partitions, parameters)
    const reply = Uint8Array.from(response.reply)
    await new Promise<void>((resolve) => (release = resolve))
    return { ...response, reply }
  })
  await client.all('MULTI', `EXISTS ${key}`)
  client.raw.send('EXEC\r\n')
  await vi.waitUntil(() => release)
  await writer.last(`SET ${key} 1`)
  expect(await client.read(1)).toEqual([`>2 invalidate *1 ${key}`])
  release!()
  expect(await client.read(2)).toEqual(['*1 :0', `>2 invalidate *1 ${key}`])
})

test('very many invalidations at once become one for all keys', async () => {
  const { pipeline, writer, until } = await trackingClient(alone())
  const keys = Array.from({ length: 1200 }, (_, i) => `${i}`.padEnd(1000, '.'))
  await pipeline(['MGET', ...keys])
  await writer.raw.call('MSET', ...keys.flatMap((key) => [key, '1']))
  expect(await until('_')).toEqual(['_'])
})

test('an own write invalidates a multi-master key, as does a prefix or node that changes its role', async () => {
  const { nodes } = await startCluster({ nodes: 1 })
  const { client, all, until } = await trackingClient(nodes[0]!.server)
  const { create } = bucketClient(nodes[0]!)
  for (const prefix of ['first:', 'second:']) {
    await all(`GET ${prefix}key`)
    expect((await create(prefix)).status).toBe(200)
    expect(await until(`${prefix}key`)).toEqual([`${prefix}key`])
  }
  expect(await client.all('GET first:key')).toEqual(['_'])
  expect(await client.all('SET first:key 1')).toEqual(['+OK'])
  expect(await client.read(1)).toEqual(['>2 invalidate *1 first:key'])
  await create('first:lock:', { kind: 'strong' })
  await all('GET first:lock:key')
  expect((await bucketClient(nodes[0]!).drop('first:lock:')).status).toBe(200)
  expect(await until('first:lock:key')).toEqual(['first:lock:key'])
})

test.each(['kill', 'stop', 'partition'] as const)('tracking survives a leader that leaves by %s', async (fault) => {
  const nodes = await startCluster({ nodes: 3 })
  const leader = nodes.leaderOf('{a}')
  const { server } = nodes.nodes.find((node) => node !== leader)!
  const { all, writer, until, settled } = await trackingClient(server)
  const key = newKey()
  await all(`GET ${key}`)
  await (fault === 'partition' ? nodes.partition(leader, { silent: true }) : nodes[fault](leader))
  expect(await until(key)).toEqual([key])
  await expect.poll(() => writer.last(`SET ${key} 1`)).toBe('+OK')
  await all(`GET ${key}`)
  await writer.last(`SET ${key} 2`)
  expect(await settled()).toEqual([key])
  nodes.heal()
})

test('a leader that is cut off from the others invalidates the keys of its own clients', async () => {
  const nodes = await startCluster({ nodes: 3 })
  const leader = nodes.leaderOf('{a}')
  const { all, until } = await trackingClient(leader.server)
  await all('GET {a}')
  nodes.partition(leader, { silent: true })
  expect(await until('{a}')).toEqual(['{a}'])
  nodes.heal()
})
