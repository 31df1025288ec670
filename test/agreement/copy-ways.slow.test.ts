import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { RespClient } from '@caskade/client/internal'
import { type Catalog, type hiddenSpace, valueTag } from '@caskade/engine'
import { type CopiedPart, type CopyMethod, copyRules, recordKinds } from '@caskade/engine/internal'
import { CaskadeLevel } from '@caskade/level'
import { type Node, type NodeConfig, startNode } from '@caskade/server'
import { open } from 'caskade'
import { afterAll, describe, expect, test } from 'vitest'
import { caskade, clusterSecret } from './copies.js'

/*
 * Every way to copy a database, against everything that it can hold. A cell is kept, unless `ways` says that the copy is
 * refused, or that it is a protection which the format cannot carry, and which the command names.
 */

const root = mkdtempSync(join(tmpdir(), 'caskade-copy-ways-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))
let pathCount = 0
const newPath = (): string => join(root, `${++pathCount}`)
const urlOf = ({ http }: Node): string => `http://127.0.0.1:${http.port}`

/** A node's clients. Redis commands are separated by semicolons, and return the last reply. */
interface Access {
  redis(commands: string): Promise<string>
  http(path: string, method?: string, body?: object): Promise<Record<string, unknown>>
}

async function withNode<T>(dataDir: string, use: (node: Node) => Promise<T>, config: Partial<NodeConfig> = {}) {
  const small = { partitions: 4, memtableBytes: 1 << 20, requestTimeoutMs: 30_000, drainMs: 0 }
  const node = await startNode({ dataDir, respPort: 0, httpPort: 0, peerPort: 0, clusterSecret, ...small, ...config })
  return use(node).finally(() => node.close())
}

async function withAccess<T>(node: Node, use: (access: Access) => Promise<T>): Promise<T> {
  using client = await RespClient.connect(node.resp.port).then((raw) => ({ raw, [Symbol.dispose]: () => raw.close() }))
  return await use({
    async redis(commands) {
      let reply = ''
      for (const command of ['SELECT 0', ...commands.split('; ')]) reply = await client.raw.call(...command.split(' '))
      return reply
    },
    async http(path, method = 'GET', body) {
      const sent = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
      return (await fetch(`${urlOf(node)}/api/v1/${path}`, { method, ...sent })).json() as never
    },
  })
}

async function inTurn<T, R>(items: readonly T[], step: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  for (const item of items) results.push(await step(item))
  return results
}

interface Row {
  add(access: Access): Promise<unknown>
  read(access: Access): Promise<unknown>
}

const inRedis = (add: string, read: string): Row => ({
  add: ({ redis }) => redis(add),
  read: ({ redis }) => redis(read),
})
const picked = (object: unknown, ...names: string[]) => names.map((name) => (object as Record<string, unknown>)[name])
const overHttp = (path: string, body: object, ...names: string[]): Row => ({
  add: ({ http }) => http(path, 'PUT', body),
  read: async ({ http }) => picked(await http(path), ...names),
})
const value = (key: string, body: object): Row => overHttp(`kv/${key}`, body, 'value', 'encoding', 'expiresAt')
const bucketSettings = ['kind', 'n', 'r', 'w', 'rule', 'siblingsMax', 'ttlSeconds', 'maxBytes']
const bucket = (prefix: string, settings: object): Row => overHttp(`buckets/${prefix}`, settings, ...bucketSettings)
const all = (...parts: Row[]): Row => ({
  async add(access) {
    for (const part of parts) await part.add(access)
  },
  read: (access) => inTurn(parts, (part) => part.read(access)),
})
const index = (name: string, prefix: string): Row =>
  all(value(`${prefix}1`, { value: { town: 'Ely' } }), {
    add: ({ http }) => http(`indexes/${name}`, 'PUT', { prefix, paths: ['town'] }),
    async read({ http }) {
      const query = () => http(`indexes/${name}/records?eq="Ely"`)
      const codeOf = async () => ((await query()).error as { code: string } | undefined)?.code
      await expect.poll(codeOf, { timeout: 30_000 }).not.toBe('CASKADE_INDEX_NOT_READY')
      const { items, error } = await query()
      return error ?? (items as { key: string }[]).map(({ key }) => key)
    },
  })
const expiresAt = 4_102_444_800_000

const rows = {
  raw: inRedis('SET raw 5', 'GET raw'),
  text: value('text', { value: '5' }),
  json: value('json', { value: 5 }),
  binary: value('binary', { value: 'NQ==', encoding: 'base64' }),
  expiry: value('expiring', { value: 'soon', expiresAt }),
  database: inRedis('SELECT 3; SET raw three', 'SELECT 3; GET raw'),
  hash: inRedis(`HSET hash a 1; PEXPIREAT hash ${expiresAt}`, 'MULTI; HGETALL hash; PEXPIRETIME hash; EXEC'),
  list: inRedis('RPUSH list b a b', 'LRANGE list 0 -1'),
  set: inRedis('SADD set a b', 'SMEMBERS set'),
  zset: inRedis('ZADD zset 0.1 a -inf b', 'ZRANGE zset 0 -1 WITHSCORES'),
  stream: inRedis(
    'XADD stream 1-1 a 1; XGROUP CREATE stream workers 0; XREADGROUP GROUP workers ada STREAMS stream >',
    'MULTI; XRANGE stream - +; XPENDING stream workers; EXEC',
  ),
  largeCollection: inRedis(`RPUSH large ${[...Array(1500).keys()].join(' ')}`, 'LRANGE large 0 -1'),
  index: index('by-town', 'user:'),
  history: overHttp('history', { keepMs: 3_600_000 }, 'isOn', 'keepMs'),
  users: inRedis('ACL SETUSER reader on >password-of-a-test ~user:* +get', 'ACL LIST'),
  eviction: inRedis('CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru', 'CONFIG GET maxmemory maxmemory-policy'),
  bucketLimit: bucket('page:', { kind: 'strong', maxBytes: 1e9 }),
  // The record is older than its bucket, and must not get the bucket's expiry.
  strongBucket: all(value('session:1', { value: 1 }), bucket('session:', { kind: 'strong', ttlSeconds: 3600 })),
  multiMaster: all(
    bucket('like:', { kind: 'multi-master', n: 1, r: 1, w: 1 }),
    value('like:2', { value: 1, expiresAt }),
    index('likes', 'like:'),
  ),
  siblings: all(bucket('cart:', { kind: 'multi-master', n: 1, rule: 'siblings', siblingsMax: 5 }), {
    add: ({ http }) => inTurn(['tea', 'milk'], (each) => http('kv/cart:ada', 'PUT', { value: each })),
    read: async ({ http }) => ((await http('kv/cart:ada')).siblings as object[])?.map((each) => picked(each, 'value')),
  }),
} satisfies Record<string, Row>
type RowName = keyof typeof rows
const rowNames = Object.keys(rows) as RowName[]

/**
 * The row for each kind of state in the product's own lists. A new kind is a type error here until it has one. `null`
 * stands for state that belongs to one database or one request, and that a copy must not have.
 */
const rowOf = {
  ...({
    raw: 'raw',
    text: 'text',
    json: 'json',
    binary: 'binary',
    hash: 'hash',
    list: 'list',
    set: 'set',
    zset: 'zset',
    stream: 'stream',
    page: 'largeCollection',
    derived: 'index',
    hidden: null,
  } satisfies Record<keyof typeof valueTag, RowName | null>),
  ...({ value: 'raw', head: 'hash', page: 'largeCollection', derived: 'index', note: null } satisfies Record<
    keyof typeof recordKinds,
    RowName | null
  >),
  ...({ page: 'largeCollection', owner: 'largeCollection', index: 'index', history: 'history' } satisfies Record<
    keyof typeof hiddenSpace,
    RowName
  >),
  ...({
    id: null,
    indexes: 'index',
    indexCount: 'index',
    history: 'history',
    switched: 'history',
    historyEnd: 'history',
    lastSwitch: 'history',
    users: 'users',
    userChanges: 'users',
    awaitsLogin: 'users',
    // The mark of an unfinished restore: a database with it is no source for a copy.
    loading: null,
    lastLoadingId: null,
    eviction: 'eviction',
    bucketLimits: 'bucketLimit',
    buckets: 'strongBucket',
  } satisfies Record<keyof Catalog | CopiedPart, RowName | null>),
} as Record<string, RowName | null>

/** What a format may be unable to carry, with the words in which the command must say so. */
const protections = {
  history: 'history and its settings are left out',
  users: 'users are left out',
  eviction: 'eviction are left out',
  bucketLimit: 'eviction are left out',
} satisfies Partial<Record<RowName, string>>

interface Way {
  readonly method?: CopyMethod
  readonly refuses?: readonly RowName[]
  readonly names?: readonly (keyof typeof protections)[]
  /** The configuration of a node that serves the copy. */
  readonly config?: Partial<NodeConfig>
  /** Copies the stopped node's directory `from`, which it may change, into `to`. Returns the commands' warnings. */
  copy(from: string, to: string): Promise<string>
}

const warningsOf = async (...args: string[]): Promise<string> => (await caskade(...args)).err

async function backUp(to: string, ...source: string[]): Promise<string> {
  const { out, err } = await caskade('backup', ...source, '-o', 'json')
  return err + (await warningsOf('restore', JSON.parse(out).path, '--data-dir', to))
}

async function throughTarget(from: string, restore: (target: string) => Promise<string>): Promise<string> {
  const target = newPath()
  await withNode(from, (node) => caskade('backup', 'run', target, '--once', '--no-encryption', '--url', urlOf(node)))
  return restore(target)
}

const throughFile = (format: string, refuses: RowName[] = []): Way => ({
  method: 'export',
  refuses,
  names: ['history', 'users', 'eviction', 'bucketLimit'],
  async copy(from, to) {
    const file = `${newPath()}.${format}`
    const warnings = await withNode(from, (node) =>
      warningsOf('export', file, '--format', format, '--url', urlOf(node)),
    )
    await withNode(to, (node) => caskade('import', file, '--url', urlOf(node)))
    return warnings
  },
})

/** A program reads the directory itself, so it must see each key that the node has. */
const embedded = (count: (directory: string) => Promise<number>): Way => ({
  refuses: ['multiMaster', 'siblings'],
  async copy(from, to) {
    const found = await count(from)
    expect(`:${found}\r\n`).toBe(await withNode(from, (node) => withAccess(node, ({ redis }) => redis('DBSIZE'))))
    cpSync(from, to, { recursive: true })
    return ''
  },
})

async function countWithOpen(directory: string): Promise<number> {
  await using db = await open(directory, { readOnly: true })
  let count = 0
  for await (const _ of db.keys()) count++
  return count
}

const key = (await caskade('key', 'new')).out.trim()

const ways: Record<string, Way> = {
  'key rewrite': {
    method: 'inPlace',
    config: { encryption: { keys: [key] } },
    async copy(from, to) {
      const keyFile = newPath()
      writeFileSync(keyFile, key, { mode: 0o600 })
      cpSync(from, to, { recursive: true })
      return warningsOf('key', 'rewrite', to, '--encryption-key-file', keyFile)
    },
  },
  'backup of a node': {
    method: 'checkpoint',
    copy: (from, to) => withNode(from, (node) => backUp(to, '--url', urlOf(node))),
  },
  'backup of a cluster': {
    method: 'cluster',
    copy: (from, to) =>
      withNode(from, (node) =>
        withNode(
          newPath(),
          async (second) => {
            await expect
              .poll(() => caskade('status', '--url', urlOf(second)).then(({ out }) => out, String), { timeout: 30_000 })
              .toMatch(/has a leader/)
            return backUp(to, '--url', urlOf(second))
          },
          { join: [`127.0.0.1:${node.peers!.port}`] },
        ),
      ),
  },
  'backup --data-dir': {
    method: 'stoppedMember',
    refuses: ['multiMaster', 'siblings'],
    copy: (from, to) => backUp(to, '--data-dir', from),
  },
  'convert --store lsm': {
    method: 'toLsm',
    refuses: ['multiMaster', 'siblings'],
    copy: (from, to) => warningsOf('convert', from, to, '--store', 'lsm'),
  },
  'convert --store bitcask': {
    method: 'toBitcask',
    refuses: ['index', 'strongBucket', 'multiMaster', 'siblings'],
    names: ['history'],
    config: { store: 'bitcask' },
    copy: (from, to) => warningsOf('convert', from, to, '--store', 'bitcask'),
  },
  'continuous backup to a directory': {
    method: 'targetToDirectory',
    names: ['history'],
    copy: (from, to) => throughTarget(from, (target) => warningsOf('restore', target, '--data-dir', to)),
  },
  'continuous backup to a server': {
    method: 'targetToServer',
    names: ['history'],
    copy: (from, to) =>
      throughTarget(from, (target) => withNode(to, (node) => warningsOf('restore', target, '--url', urlOf(node)))),
  },
  'export as NDJSON': throughFile('ndjson'),
  'export as JSON': throughFile('json'),
  'export as CSV': throughFile('csv', ['hash', 'list', 'set', 'zset', 'stream', 'largeCollection']),
  'export as RDB': throughFile('rdb'),
  'open()': embedded(countWithOpen),
  'open() of a backup': embedded(async (from) => {
    const restored = newPath()
    await withNode(from, (node) => backUp(restored, '--url', urlOf(node)))
    return countWithOpen(restored)
  }),
  'the level adapter': embedded(async (directory) => {
    await using db = new CaskadeLevel(directory, { readOnly: true })
    await db.open().catch((error: Error) => Promise.reject(error.cause))
    // It also lists the prefixed keys of Redis's other databases.
    return (await db.keys({ gte: '\x01' }).all()).length
  }),
}

const readAll = (node: Node, names: readonly RowName[]) =>
  withAccess(node, async (access) =>
    Object.fromEntries(await inTurn(names, async (name) => [name, await rows[name].read(access)] as const)),
  )

const sources = new Map<string, { directory: string; content: Record<string, unknown> }>()

/** Returns a stopped node's directory with these rows, and what it answers for them. */
async function sourceWith(names: readonly RowName[]) {
  if (!sources.has(`${names}`)) {
    const directory = newPath()
    const content = await withNode(directory, async (node) => {
      await withAccess(node, all(...names.map((name) => rows[name])).add)
      return readAll(node, names)
    })
    sources.set(`${names}`, { directory, content })
  }
  const { directory, content } = sources.get(`${names}`)!
  const from = newPath()
  cpSync(directory, from, { recursive: true })
  return { from, content }
}

test('the table has each kind of state and each way to copy, and agrees with the rules of the product', async () => {
  const kinds = [valueTag, recordKinds, copyRules.export].flatMap(Object.keys)
  expect(kinds.filter((kind) => !(kind in rowOf))).toEqual([])
  expect(new Set(Object.values(ways).flatMap(({ method }) => method ?? []))).toEqual(new Set(Object.keys(copyRules)))
  for (const [name, { method, refuses = [], names = [] }] of Object.entries(ways))
    for (const [part, treatment] of Object.entries(method ? copyRules[method] : {}))
      if (treatment === 'left out') expect([...refuses, ...names], name).toContain(rowOf[part])

  // A row that an empty node answers alike would pass for kept in any copy.
  const { content } = await sourceWith(rowNames)
  await withNode(newPath(), async (node) => {
    const empty = await readAll(node, rowNames)
    for (const name of rowNames) expect(content[name], name).not.toEqual(empty[name])
    const { components } = (await (await fetch(`${urlOf(node)}/openapi.json`)).json()) as never
    const settings = Object.keys(
      (components as { schemas: { BucketSettings: { properties: object } } }).schemas.BucketSettings.properties,
    )
    expect(settings.sort()).toEqual(bucketSettings.toSorted())
  })
})

describe.each(Object.entries(ways))('%s', (_name, { refuses = [], names = [], config, copy }) => {
  test('keeps everything else, or names the protection that it cannot carry', async () => {
    const held = rowNames.filter((name) => !refuses.includes(name))
    const [{ from, content }, to] = [await sourceWith(held), newPath()]
    const warnings = await copy(from, to)
    const kept = held.filter((name) => !(names as readonly string[]).includes(name))
    expect(await withNode(to, (node) => readAll(node, kept), config)).toEqual(
      Object.fromEntries(kept.map((name) => [name, content[name]])),
    )
    const named = warnings.split('\n').filter((line) => line.includes('left out'))
    const expected = new Set(names.map((name) => protections[name]))
    expect(named).toEqual(Array.from(expected, (text) => expect.stringContaining(text)))
  })

  for (const name of refuses)
    test(`refuses ${name}`, async () => {
      const { from } = await sourceWith([name])
      await expect(copy(from, newPath())).rejects.toThrow(/multi-master|cannot hold/)
    })
})
