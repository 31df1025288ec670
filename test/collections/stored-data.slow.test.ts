import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { backup, restore } from '@caskade/backup'
import { openStore, pageKeys, type Store } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { CaskadeLevel } from '@caskade/level'
import { RespClient, stringsIn } from '@caskade/loadgen/testing'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { bulkStrings } from '../backup/bulk-strings.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const pollOptions = { timeout: 45_000, interval: 50 }
const program = fileURLToPath(new URL('../../../apps/server/dist/bin/caskade.js', import.meta.url))
const run = (...args: string[]) =>
  new Promise<[unknown, string]>((resolve) =>
    execFile(process.execPath, [program, ...args], (error, out) => resolve([error?.code ?? 0, out])),
  )

function directory(): string {
  const made = new TemporaryDirectory()
  onTestFinished(() => made[Symbol.dispose]())
  return made.path
}

async function use(node: Node, nodes = [node]) {
  const client = await RespClient.connect(node.resp.port)
  const db = await open(`caskade://127.0.0.1:${node.resp.port}`)
  onTestFinished(async () => {
    client.close()
    await db.close()
  })
  const call = async (...args: string[]) => shown(await client.call(...args))
  return { node, call, db, pages: () => Math.max(...nodes.map(({ store }) => pagesIn(store))) }
}

const shown = (reply: string) =>
  reply[0] === '*' ? stringsIn(reply) : reply[0] === ':' ? Number(reply.slice(1)) : reply.slice(1, -2)
const pagesIn = (store: Store) => [...store.scan({ ...pageKeys, keysOnly: true })].length

async function standalone(config: Partial<NodeConfig> = {}) {
  const node = await startNode({ dataDir: directory(), respPort: 0, httpPort: 0, drainMs: 100, ...config })
  onTestFinished(() => node.close())
  return use(node)
}

async function cluster() {
  const started = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 30_000 } })
  onTestFinished(() => started.close())
  const nodes = [1, 2, 3].map((number) => started.node(number).server)
  return use(nodes[0]!, nodes)
}

/** Two levels of inner pages, so that DEL leaves its pages to the collector. */
const elements = Array.from({ length: 400 }, (_, i) => `${i}`.padEnd(600, '.'))
const targets = [
  ['an LSM store', () => standalone()],
  ['a Bitcask store', () => standalone({ store: 'bitcask' })],
  ['a cluster', cluster],
] as const

test.each(targets)('no page stays behind in %s, and none goes too early', async (_, start) => {
  const { node, call, db, pages } = await start()
  await call('RPUSH', 'kept', ...elements)
  const ofOne = await vi.waitUntil(pages, pollOptions)
  for (const key of ['deleted', 'replaced', 'expired', 'prefix:1', '{a}1', 'other'])
    await call('RPUSH', key, ...elements)
  await call('RENAME', '{a}1', '{a}2')
  await call('SET', 'replaced', 'text')
  await call('PEXPIRE', 'expired', '1')
  await vi.waitUntil(async () => (await call('EXISTS', 'expired')) === 0, pollOptions)
  await db.clear({ prefix: 'prefix:' })
  await call('MOVE', 'other', '1')
  await call('DEL', 'deleted')
  // Other leaders find the rest in their next round.
  if (node.partitions?.isClustered) await node.collectPages()
  await vi.waitFor(() => expect(pages()).toBe(3 * ofOne), pollOptions)
  expect(await call('DBSIZE')).toBe(3)
  expect([await call('LRANGE', 'kept', '0', '-1'), await call('LRANGE', '{a}2', '0', '-1')]).toEqual([
    elements,
    elements,
  ])

  expect(await call('FLUSHDB')).toBe('OK')
  await vi.waitFor(() => expect(pages()).toBe(ofOne), pollOptions)
  await call('SELECT', '1')
  expect(await call('LRANGE', 'other', '0', '-1')).toEqual(elements)
  await call('RPUSH', 'short', ...elements.slice(0, 10))
  expect(await call('FLUSHALL')).toBe('OK')
  await vi.waitFor(() => expect(pages()).toBe(0), pollOptions)
})

test.each([
  ['a node alone', standalone, cluster],
  ['a cluster', cluster, standalone],
] as const)('backups of %s have the pages of each moment', async (_, startSource, startTarget) => {
  const { node, call, db } = await startSource()
  await call('RPUSH', 'list', ...elements)
  const target = directory()
  const stop = new AbortController()
  const events: string[] = []
  const onEvent = ({ type }: { type: string }) => void events.push(type)
  const running = backup(db, target, { encryption: false, pieceEveryMs: 50, signal: stop.signal, onEvent })
  onTestFinished(async () => {
    stop.abort()
    await running.catch(() => {})
  })
  await vi.waitUntil(() => events.includes('base'), pollOptions)
  await call('LPOP', 'list', '100')
  await call('SADD', 'set', ...elements)
  const at = new Date(Date.now() + 5)
  await vi.waitUntil(() => Date.now() > at.getTime() + 5)
  await call('LPOP', 'list', '100')
  const expectRestored = async (restored: Awaited<ReturnType<typeof use>>, popped: number) => {
    expect(await restored.call('LRANGE', 'list', '0', '-1')).toEqual(elements.slice(popped))
    expect(((await restored.call('SMEMBERS', 'set')) as string[]).sort()).toEqual(elements.toSorted())
  }

  const dataDir = join(directory(), 'restored')
  await vi.waitFor(() => restore(target, dataDir, { at }), pollOptions)
  const fromDirectory = await standalone({ dataDir })
  expect(fromDirectory.node.store.isFormatRaised).toBe(true)
  await expectRestored(fromDirectory, 100)

  // The pages come first, and a collector that runs before the heads are there must leave them.
  const server = await startTarget()
  const { rawClient } = server.db as unknown as { rawClient: { rawCommand(args: unknown, call: unknown): unknown } }
  const ask = rawClient.rawCommand.bind(rawClient)
  vi.spyOn(rawClient, 'rawCommand').mockImplementation(async (command, options) => {
    if (!(command instanceof Uint8Array)) return ask(command, options)
    const args = bulkStrings(command)
    const records = Array.from({ length: (args.length - 1) / 4 }, (_, i) => args.slice(1 + 4 * i, 5 + 4 * i))
    for (const isPage of [true, false]) {
      const part = records.filter(([, , tag]) => (String(tag) === '13') === isPage).flat()
      if (part.length > 0) await ask([args[0], ...part], options)
      await server.node.collectPages()
    }
    return 'OK'
  })
  expect(await restore(target, server.db, { at })).toMatchObject({ records: 2 })
  expect(server.node.store.isFormatRaised).toBe(true)
  await expectRestored(server, 100)

  const answer = await fetch(`http://127.0.0.1:${node.http.port}/api/v1/checkpoint`, {
    method: 'POST',
    body: '{}',
    headers: { 'content-type': 'application/json' },
  })
  const { path: copy } = (await answer.json()) as { path: string }
  const fromCopy = await standalone({ dataDir: copy })
  expect(fromCopy.node.store.isFormatRaised).toBe(true)
  await expectRestored(fromCopy, 200)
})

test.each([targets[0], targets[2]])('readers of %s get descriptions, and no page', async (_, start) => {
  const { node, call, db } = await start()
  await db.createIndex('all', { paths: ['type'] })
  const { newest: since } = (await db.history(true)) as { newest: string }
  await call('RPUSH', 'list', ...elements)
  await call('HSET', 'hash', 'f', 'v')
  await call('SADD', 'set', 'm')
  await call('ZADD', 'zset', 'inf', 'm', '1.5', 'n')
  await call('XADD', 'stream', '1-1', 'f', 'v')
  const members = {
    list: elements,
    hash: [['f', 'v']],
    set: ['m'],
    zset: [
      ['n', 1.5],
      ['m', 'inf'],
    ],
    stream: [['1-1', ['f', 'v']]],
  }
  const types = Object.keys(members) as (keyof typeof members)[]
  const sized = (type: keyof typeof members) => ({ type, size: members[type].length })
  expect(await db.getMany(types)).toEqual(types.map((type) => ({ ...sized(type), members: members[type] })))
  expect(await db.entries().toArray()).toEqual(types.toSorted().map((type) => [type, sized(type)]))
  expect(await db.query('all').toArray()).toEqual([])
  await expect(db.update('list', (value) => value)).rejects.toThrow('this key holds a list')
  await expect(db.expire('list', 1000)).rejects.toThrow('this key holds a list')

  const changes = []
  for await (const change of db.watch({ since })) if (change.type === 'put' && changes.push(change) === 5) break
  expect(changes).toMatchObject(types.map((type) => ({ key: type, value: { type }, last: true })))
  const http = (path: string, init?: RequestInit) => fetch(`http://127.0.0.1:${node.http.port}/api/v1/${path}`, init)
  expect(await (await http('kv?databases=true')).json()).toMatchObject({ items: types.toSorted().map(sized) })
  expect(await (await http('kv/list')).json()).toMatchObject({ key: 'list', ...sized('list'), members: elements })
  // A node without a port for others has no buckets.
  if (node.partitions === undefined) return
  const body = JSON.stringify({ kind: 'multi-master' })
  await db.dropIndex('all')
  const refused = await http('buckets/li', { method: 'PUT', body, headers: { 'content-type': 'application/json' } })
  expect(await refused.json()).toMatchObject({ error: { code: 'CASKADE_BUCKET_NOT_EMPTY' } })
})

test.each(['lsm', 'bitcask'] as const)('the first collection raises the format of a %s store', async (store) => {
  const dataDir = directory()
  const { node, call } = await standalone({ dataDir, store })
  await call('SET', 'text', 'x')
  await call('LPOP', 'list')
  expect(node.store.isFormatRaised).toBe(false)
  await call('MULTI')
  await call('SET', 'text', 'y')
  await call('EVAL', "return redis.call('sadd', KEYS[1], 'm')", '1', 'set')
  await call('EXEC')
  expect(await call('SMEMBERS', 'set')).toEqual(['m'])
  await node.close()
  await using reopened = await openStore(dataDir, { store })
  expect([reopened.isFormatRaised, reopened.stats().keysEstimate > 0]).toEqual([true, true])
})

test('convert, open() and level keep the collections of a directory whole, and check finds a missing page', async () => {
  const [from, to] = [directory(), join(directory(), 'converted')]
  const { node, call } = await standalone({ dataDir: from, store: 'bitcask' })
  await call('RPUSH', 'list', ...elements)
  await call('MSET', 'a', '1', 'b', '2', 'c', '3')
  await node.close()
  expect((await run('convert', from, to, '--store', 'lsm'))[0]).toBe(0)
  const listed = { type: 'list', size: elements.length }
  {
    await using db = await open(to)
    await db.clear({ lte: 'a' })
    expect(await db.get('list')).toEqual({ ...listed, members: elements })
    expect((await db.getEntry('list'))?.value).toEqual({ ...listed, members: elements })
    expect(await db.entries({ gt: 'c' }).toArray()).toEqual([['list', listed]])
    await expect(db.update('list', (value) => value)).rejects.toThrow('this key holds a list')
  }
  const level = new CaskadeLevel(to)
  await level.clear({ limit: 1 })
  await level.clear({ lte: 'c' })
  expect(await level.iterator().all()).toEqual([['list', JSON.stringify(listed)]])
  expect(JSON.parse((await level.get('list'))!)).toEqual({ ...listed, members: elements })
  await level.close()
  expect(await run('check', to)).toEqual([0, expect.stringContaining('is intact')])
  {
    await using store = await openStore(to)
    expect(store.isFormatRaised).toBe(true)
    store.deleteSync([...store.scan({ ...pageKeys, limit: 1 })][0]!.key)
  }
  const [code, out] = await run('check', to)
  expect([code === 0, out]).toEqual([
    false,
    expect.stringContaining('key "list": a collection is damaged: page 1 is missing'),
  ])
})

test.each([['DEL'], ['PEXPIRE', '1']])('after %s, a long list goes in small steps', async (command, ...rest) => {
  const { node, call, pages } = await standalone()
  const some = Array.from({ length: 10_000 }, (_, i) => `${i}`.padEnd(30, '.'))
  for (let i = 0; i < rounds(100, 10); i++) await call('RPUSH', 'list', ...some)
  expect(pages()).toBeGreaterThan(3000)
  let writesInTurnMax = 0
  let before = node.store.stats().sequence
  let turn = setImmediate(function count() {
    writesInTurnMax = Math.max(writesInTurnMax, node.store.stats().sequence - before)
    before = node.store.stats().sequence
    turn = setImmediate(count)
  })
  onTestFinished(() => clearImmediate(turn))
  await call(command, 'list', ...rest)
  await vi.waitUntil(async () => (await call('EXISTS', 'list')) === 0, pollOptions)
  await node.collectPages()
  await vi.waitUntil(() => pages() === 0, pollOptions)
  // The round of the collector may run beside the one that was asked for.
  expect(writesInTurnMax).toBeGreaterThan(0)
  expect(writesInTurnMax).toBeLessThan(600)
})

test.each(targets)('in %s, a trim leaves no page behind', async (_, start) => {
  const { node, call, pages } = await start()
  for (let i = 0; i < 5; i++) await call('RPUSH', 'list', ...elements)
  expect(await call('LTRIM', 'list', '400', '-1')).toBe('OK')
  await vi.waitUntil(() => pages() > 1600 && pages() < 1700, pollOptions)
  expect(await call('LTRIM', 'list', '398', '401')).toBe('OK')
  await node.collectPages()
  await vi.waitUntil(() => pages() < 10, pollOptions)
  expect(await call('LRANGE', 'list', '0', '-1')).toEqual([...elements.slice(-2), ...elements.slice(0, 2)])
})

test.each([
  ['the collector', (node: Node) => node.collectPages()],
  ['a listing over HTTP', (node: Node) => fetch(`http://127.0.0.1:${node.http.port}/api/v1/kv?limit=1`)],
])('%s does not sort many new records in one turn', async (_, inspect) => {
  const { node, call } = await standalone()
  const keys = Array.from({ length: 200_000 }, (_, i) => Buffer.from(`key${(i * 7919) % 200_000}`))
  for (const key of keys) node.store.putSync(key, key)
  await call('RPUSH', 'list', ...elements)
  let [sorted, sortedInTurn, sortedInTurnMax] = [0, 0, 0]
  const from = Uint32Array.from.bind(Uint32Array)
  const sorting = vi.spyOn(Uint32Array, 'from').mockImplementation((offsets) => {
    const run = from(offsets)
    if (sortedInTurn === 0) setImmediate(() => (sortedInTurn = 0))
    sorted += run.length
    sortedInTurn += run.length
    sortedInTurnMax = Math.max(sortedInTurnMax, sortedInTurn)
    return run
  })
  onTestFinished(() => sorting.mockRestore())
  await inspect(node)
  expect(sorted).toBeGreaterThan(50_000)
  expect(sortedInTurnMax).toBeLessThan(sorted / 2)
})

test('in a cluster, a command that works for too long for a leader has its result', async () => {
  const { call } = await cluster()
  await call('SADD', '{a}set', ...elements)
  await call('RPUSH', '{a}result', 'before')
  const sources = Array(2000).fill('{a}set')
  expect(await call('ZUNIONSTORE', '{a}result', `${sources.length}`, ...sources)).toBe(400)
  expect(await call('ZCOUNT', '{a}result', '2000', '2000')).toBe(400)
})

test('a collection that lacks its root page can be deleted', async () => {
  const dataDir = directory()
  const before = await standalone({ dataDir })
  await before.call('RPUSH', 'list', ...elements.slice(0, 3))
  // So that no cache has the page.
  await before.node.close()
  const { node, call, pages } = await standalone({ dataDir })
  // The root is made when the first leaf is split.
  node.store.deleteSync([...node.store.scan(pageKeys)][2]!.key)
  expect(await call('LINDEX', 'list', '0')).toContain('page 3 is missing')
  expect(await call('DEL', 'list')).toBe(1)
  await vi.waitFor(() => expect(pages()).toBe(0), pollOptions)
})
