import { CaskadeError, openRecordLog } from '@caskade/engine'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { Node } from './node.js'
import { createTestCluster, type TestCluster } from './test-cluster/index.js'
import type { TestNodeConfig } from './test-cluster/options.js'
import { clientOf } from './testing/api-client.js'
import { bucketClient } from './testing/bucket-client.js'
import { type BucketKind, multiMasterKind, strongKind } from './testing/bucket-kinds.js'
import { redisClient } from './testing/redis-client.js'
import { temporaryDirectory } from './testing/test-node.js'

// Tests that every client interface behaves the same wherever a request runs: standalone, at or via a leader, across
// partitions, or in a multi-master bucket. `refusal` lists the exceptions, each of which is documented.

type Outcome = 'done' | 'condition failed' | 'wrong bucket' | 'invalid key' | 'disk full' | 'forbidden'

/** A write that is applied to all keys of a request. Without a value, it is a deletion. */
interface Write {
  readonly value?: string
  /** Whether `value` is the text of a JSON object. */
  readonly isJson?: boolean
  readonly ifAbsent?: boolean
  readonly ttlMs?: number
}

type Port = (node: Node, keys: readonly string[], write: Write) => Promise<Outcome>

const outcomes: [Outcome, RegExp][] = [
  ['wrong bucket', /-WRONGBUCKET |CASKADE_WRONG_BUCKET_KIND/],
  ['invalid key', /-ERR invalid key|CASKADE_INVALID_KEY/],
  ['forbidden', /-NOPERM |CASKADE_FORBIDDEN/],
  ['disk full', /-(EXECABORT .*)?MISCONF |CASKADE_DISK_FULL/],
  ['condition failed', /^(\*\d )?(\$-1|:-1|:0)( \$-1)?$|CASKADE_CONDITION_FAILED/],
  ['done', /^(\*\d )?((\+OK|:[1-9]\d*) ?)+$|"success":true/],
]

function outcomeOf(reply: string): Outcome {
  const found = outcomes.find(([, pattern]) => pattern.test(reply))
  if (found === undefined) throw new Error(`unexpected reply: ${reply}`)
  return found[0]
}

const commandFor = (key: string, { value, ifAbsent, ttlMs }: Write) =>
  value === undefined ? `DEL ${key}` : `SET ${key} ${value}${ifAbsent ? ' NX' : ''}${ttlMs ? ` PX ${ttlMs}` : ''}`

const script = `local reply for _, key in ipairs(KEYS) do reply = redis.pcall(ARGV[1], key, unpack(ARGV, 2)) end return reply`

const ports: Record<string, Port> = {
  async Redis(node, keys, write) {
    const { last, all } = await redisClient(node)
    const pairs = keys.map((key) => `${key} ${write.value}`).join(' ')
    if (keys.length === 1) return outcomeOf(await last(commandFor(keys[0]!, write)))
    if (write.value === undefined) return outcomeOf(await last(`DEL ${keys.join(' ')}`))
    // No supported Redis command sets several keys with an expiry, so send one command per key.
    if (write.ttlMs) return outcomeOf((await all(...keys.map((key) => commandFor(key, write)))).join(' '))
    return outcomeOf(await last(`${write.ifAbsent ? 'MSETNX' : 'MSET'} ${pairs}`))
  },
  async MULTI(node, keys, write) {
    const replies = await (await redisClient(node)).all('MULTI', ...keys.map((key) => commandFor(key, write)), 'EXEC')
    return outcomeOf(replies.find((reply) => reply.startsWith('-')) ?? replies.at(-1)!)
  },
  async 'a script'(node, keys, write) {
    const { raw } = await redisClient(node)
    const [name, , ...rest] = commandFor('key', write).split(' ')
    return outcomeOf((await raw.call('EVAL', script, String(keys.length), ...keys, name!, ...rest)).trimEnd())
  },
  async HTTP(node, keys, { value, isJson, ifAbsent, ttlMs }) {
    const { ask, transact } = clientOf(node)
    const body = {
      value: isJson ? JSON.parse(value!) : value,
      condition: ifAbsent && 'ifNotExists',
      ttlSeconds: ttlMs && ttlMs / 1000,
    }
    const path = `/api/v1/kv/${encodeURIComponent(keys[0]!)}`
    const response = await (keys.length > 1
      ? transact(keys.map((key) => ({ type: value === undefined ? 'delete' : 'put', key, ...body })))
      : value === undefined
        ? ask('DELETE', path)
        : ask('PUT', path, JSON.stringify(body)))
    return outcomeOf(response.text)
  },
  async 'the client'(node, keys, { value, isJson, ifAbsent, ttlMs = 0 }) {
    const { raw } = await redisClient(node)
    const operation = [
      value === undefined ? 'delete' : isJson ? '2' : '1',
      value ?? '',
      String(ttlMs),
      ifAbsent ? '0' : '',
    ]
    const operations = keys.flatMap((key) => [key, ...operation])
    return outcomeOf((await raw.call('CASKADE.WRITE', ...operations, '', '', '', '0', '0')).trimEnd())
  },
}

const portNames = Object.keys(ports)

let standalone: TestCluster
let cluster: TestCluster
let multiMaster: TestCluster
let keyNumber = 0

async function startNodes(more: TestNodeConfig = {}): Promise<void> {
  const config = { requestTimeoutMs: 60_000, ...more }
  standalone = await createTestCluster({ nodes: 1, partitions: 2, config })
  cluster = await createTestCluster({ nodes: 3, partitions: 2, config })
  multiMaster = await createTestCluster({ nodes: 3, partitions: 2, defaultBucket: 'multi-master', config })
  const { create } = bucketClient(cluster.nodes[0]!)
  expect((await create('lww:')).status).toBe(200)
  expect((await create('siblings:', { rule: 'siblings' })).status).toBe(200)
  await cluster.ready()
}
const closeNodes = () => Promise.all([standalone?.close(), cluster?.close(), multiMaster?.close()])

beforeAll(() => startNodes())
afterAll(closeNodes)

function newKey(prefix: string, partition: number): string {
  const partitions = cluster.nodes[0]!.server.partitions!
  for (;;) {
    const key = `${prefix}${keyNumber++}`
    if (partitions.of(Buffer.from(key), 0, key.length) === partition) return key
  }
}

/** Returns a function that finds a node that leads partition 0 or, if `leads` is false, one that does not. */
const member = (leads: boolean) => () =>
  cluster.nodes.map(({ server }) => server).find((node) => node.partitions!.node.strong!.status(0)?.leads === leads)!

const routes = [
  { route: 'on a node alone', node: () => standalone.nodes[0]!.server, prefix: 'k', partitions: [0] },
  { route: 'at a leader', node: member(true), prefix: 'k', partitions: [0] },
  { route: 'at another node', node: member(false), prefix: 'k', partitions: [0] },
  { route: 'over two partitions', node: member(false), prefix: 'k', partitions: [0, 1] },
  { route: 'in a multi-master bucket', node: member(false), prefix: 'lww:', partitions: [0] },
  { route: 'in a multi-master bucket with siblings', node: member(false), prefix: 'siblings:', partitions: [0] },
  {
    route: 'in a multi-master default bucket',
    node: () => multiMaster.nodes[0]!.server,
    prefix: 'any',
    partitions: [0],
  },
]

const kindOf = (prefix: string): BucketKind => (prefix === 'k' ? strongKind : multiMasterKind)

const tooMuch = 'this-does-not-fit'

/** Makes all nodes fail with a full disk when they write the value `tooMuch`, until the test ends. */
async function fillDisks(): Promise<void> {
  function refuse(target: object, method: string, written: (...all: never[]) => Uint8Array): void {
    const methods = target as Record<string, (...all: never[]) => unknown>
    const original = methods[method]!
    const spy = vi.spyOn(methods, method).mockImplementation(function (this: unknown, ...all) {
      if (Buffer.from(written(...all)).includes(tooMuch)) throw new CaskadeError('CASKADE_DISK_FULL', 'no space')
      return original.apply(this, all)
    })
    onTestFinished(() => spy.mockRestore())
  }
  const slice = (bytes: Uint8Array, start: number, end: number) => bytes.subarray(start, end)
  refuse(standalone.nodes[0]!.server.store, 'putFrom', (...all) => slice(all[3]!, all[4]!, all[5]!))
  for (const { server } of [...cluster.nodes, ...multiMaster.nodes])
    refuse(server.partitions!.node.replicaStore!, 'put', (...all) => all[2]!)
  // Open a record log only to get its prototype, which the replicated logs of all nodes share.
  const log = await openRecordLog(await temporaryDirectory())
  await log.close()
  for (const method of ['append', 'extend']) refuse(Object.getPrototypeOf(log), method, slice)
}

function newKeys({ node, prefix, partitions }: Omit<(typeof routes)[number], 'route'>, port: string) {
  const keys = partitions.map((partition) => newKey(prefix, partition))
  const records = () => Promise.all(keys.map((key) => clientOf(node()).get(key)))
  return {
    keys,
    records,
    /** Performs the write and expects `outcome`. */
    async write(write: Write, outcome: Outcome = 'done') {
      expect(await ports[port]!(node(), keys, write)).toBe(outcome)
    },
    async expectValue(value: string | undefined) {
      const found = (await records()).map(({ status, body }) => (status === 404 ? undefined : body.value))
      expect(found).toEqual(keys.map(() => value))
    },
    async setBefore(value: string) {
      expect(await ports.Redis!(node(), keys, { value })).toBe('done')
    },
  }
}

describe.each(routes)('$route', ({ node, prefix, partitions }) => {
  describe.each(portNames)('through %s', (port) => {
    const begin = () => newKeys({ node, prefix, partitions }, port)

    test('a put replaces the value', async () => {
      const { keys, write, records, expectValue, setBefore } = begin()
      await setBefore('old')
      await write({ value: 'new' })
      await expectValue('new')
      // HTTP does not read before writing, so a put without a causal context adds a sibling.
      const siblings = port === 'HTTP' && prefix === 'siblings:' ? 2 : undefined
      expect((await records()).map(({ body }) => body.siblings?.length)).toEqual(keys.map(() => siblings))
    })

    test('a conditional put writes only if the condition holds', async () => {
      const { write, expectValue } = begin()
      await write({ value: 'first', ifAbsent: true })
      await write({ value: 'second', ifAbsent: true }, 'condition failed')
      await expectValue('first')
    })

    test('a deletion removes the record', async () => {
      const { write, expectValue, setBefore } = begin()
      await setBefore('old')
      await write({})
      await expectValue(undefined)
    })

    test('a reserved key is refused', async () => {
      const keys = partitions.map((partition) => `\0caskade\0{${partition}}`)
      expect(await ports[port]!(node(), keys, { value: 'new' })).toBe('invalid key')
    })

    test('a record expires', async () => {
      const [lasting, brief] = [begin(), begin()]
      const before = Date.now()
      await lasting.write({ value: 'new', ttlMs: 600_000 })
      for (const { body } of await lasting.records()) {
        expect(body.expiresAt).toBeGreaterThanOrEqual(before + 599_000)
        expect(body.expiresAt).toBeLessThanOrEqual(Date.now() + 601_000)
      }
      await brief.write({ value: 'new', ttlMs: 1 })
      await vi.waitFor(() => brief.expectValue(undefined), { timeout: 20_000, interval: 5 })
    })

    test('writes cause keyspace events', async () => {
      const { keys, write } = begin()
      const { all, read } = await redisClient(node())
      const admin = await redisClient(node())
      const notify = (classes: string) => admin.raw.call('CONFIG', 'SET', 'notify-keyspace-events', classes)
      await notify('K$gn')
      onTestFinished(async () => void (await notify('')))
      await all('PSUBSCRIBE __keyspace@0__:*')
      for (const [each, events] of [
        [{ value: 'first' }, ['new', 'set']],
        [{ value: 'second', ttlMs: 600_000 }, ['set', 'expire']],
        [{}, ['del']],
      ] as const) {
        await write(each)
        const expected = keys.flatMap((key) => events.map((event) => `__keyspace@0__:${key} ${event}`))
        const messages = await read(expected.length)
        expect(messages.map((message) => message.split(' ').slice(-2).join(' ')).sort()).toEqual(expected.sort())
      }
    })
  })
})

// These tests must be the last to use these nodes, because a leader with a full disk transfers its leadership.
describe.each(routes)('a full disk $route', (route) => {
  test.each(portNames)('refuses a put through %s, and the record stays', async (port) => {
    const node = await vi.waitUntil(route.node, { timeout: 20_000, interval: 5 })
    const { write, expectValue, setBefore } = newKeys({ ...route, node: () => node }, port)
    await setBefore('old')
    await fillDisks()
    await write({ value: tooMuch }, 'disk full')
    await expectValue('old')
  })

  test('refuses the put of a pipeline that does not fit, and keeps the one before it', async () => {
    const node = await vi.waitUntil(route.node, { timeout: 20_000, interval: 5 })
    const begin = () => newKeys({ ...route, node: () => node }, 'Redis')
    const put = ({ keys }: { keys: string[] }, value: string) => `MSET ${keys.join(` ${value} `)} ${value}`
    const [fitting, refused] = [begin(), begin()]
    const { all } = await redisClient(node)
    await refused.setBefore('old')
    await fillDisks()
    expect((await all(put(fitting, 'new'), put(refused, tooMuch))).map(outcomeOf)).toEqual(['done', 'disk full'])
    await fitting.expectValue('new')
    await refused.expectValue('old')
  })
})

describe('with history, an index, collections and users', () => {
  const pollOptions = { timeout: 60_000, interval: 10 }
  const indexPath = '/api/v1/indexes/by-name'

  beforeAll(async () => {
    await closeNodes()
    await startNodes({ clusterSecret: { secrets: ['a secret that only the nodes know'], tls: 'required' } })
    for (const each of [standalone, cluster, multiMaster]) {
      const { ask } = clientOf(each.nodes[0]!.server)
      expect((await ask('PUT', '/api/v1/history', '{}')).body).toMatchObject({ isOn: true })
      if (each !== multiMaster) await ask('PUT', indexPath, JSON.stringify({ prefix: 'k', paths: ['name'] }))
    }
    for (const { server } of [...standalone.nodes, ...cluster.nodes])
      await vi.waitUntil(async () => (await clientOf(server).ask('GET', indexPath)).body.isReady, pollOptions)
  })

  describe.each(routes)('$route', (route) => {
    const { node, prefix } = route
    const additions = {
      hash: 'HSET ? a b',
      list: 'RPUSH ? a',
      set: 'SADD ? a',
      zset: 'ZADD ? 1 a',
      stream: 'XADD ? * a b',
    }

    test.each(portNames)('a user who may only read cannot write through %s', async (port) => {
      const { write, expectValue, setBefore } = newKeys(route, port)
      await setBefore('old')
      const { last } = await redisClient(node())
      expect(await last('ACL SETUSER default resetkeys %R~*')).toBe('+OK')
      onTestFinished(async () => expect(await last('ACL SETUSER default allkeys')).toBe('+OK'))
      await write({ value: 'new' }, 'forbidden')
      await write({}, 'forbidden')
      await expectValue('old')
    })

    const kind = kindOf(prefix)
    if (kind.differs('collections'))
      test('collections are refused', async () => {
        const { last } = await redisClient(node())
        const commands = Object.values(additions)
        for (const command of commands) expect(outcomeOf(await last(command.replace('?', prefix)))).toBe('wrong bucket')
        expect(await last(`EXISTS ${prefix}`)).toBe(':0')
      })

    if (kind.differs('streamedStates')) {
      test.each(portNames)('the change stream has the state after each write through %s', async (port) => {
        const { keys, write, records } = newKeys(route, port)
        const { last } = await redisClient(node())
        const lastChange = async (key: string) =>
          (await last(`XRANGE __changes__:${key} - +`)).match(/type .*?(?= context)/g)?.at(-1)
        await write({ value: 'first', ttlMs: 600_000 })
        const written = await records()
        for (const [i, key] of keys.entries()) {
          const { version, expiresAt } = written[i]!.body
          const change = `type put key ${key} value first version ${version} expiresAt ${expiresAt}`
          await expect.poll(() => lastChange(key), pollOptions).toBe(change)
        }
        await write({})
        for (const key of keys) await expect.poll(() => lastChange(key), pollOptions).toMatch(`type del key ${key} `)
      })
      return
    }

    test.each(portNames)('the change stream has the writes through %s, and no refused one', async (port) => {
      const { keys, write, records } = newKeys(route, port)
      const { last } = await redisClient(node())
      await write({ value: 'first', ttlMs: 600_000 })
      const written = await records()
      await write({ value: 'second', ifAbsent: true }, 'condition failed')
      await write({})
      for (const [i, key] of keys.entries()) {
        const { version, expiresAt } = written[i]!.body
        const changes = async () => (await last(`XRANGE __changes__:${key} - +`)).match(/type .*?(?= last)/g)
        await expect
          .poll(changes, pollOptions)
          .toEqual([
            `type put key ${key} value first version ${version} expiresAt ${expiresAt}`,
            expect.stringMatching(`^type del key ${key} `),
          ])
      }
    })

    test.each(portNames)('an index follows the writes through %s', async (port) => {
      const { keys, write } = newKeys(route, port)
      const { last } = await redisClient(node())
      const named = async (name: string) =>
        (await last(`CASKADE.QUERY by-name EQ "${name}"`)).split(' ').filter((word) => keys.includes(word)).length
      const counts = async () => [await named('ada'), await named('bob')]
      await write({ value: '{"name":"ada"}', isJson: true })
      await write({ value: '{"name":"bob"}', isJson: true, ifAbsent: true }, 'condition failed')
      expect(await counts()).toEqual([keys.length, 0])
      await write({ value: '{"name":"bob"}', isJson: true })
      expect(await counts()).toEqual([0, keys.length])
      await write({})
      expect(await counts()).toEqual([0, 0])
    })

    test.each(portNames)('a collection is a record for conditions, puts and deletions through %s', async (port) => {
      const { all } = await redisClient(node())
      for (const [type, addition] of Object.entries(additions))
        for (const change of [{ value: 'new' }, {}]) {
          const { keys, write, records, expectValue } = newKeys(route, port)
          await all(...keys.map((key) => addition.replace('?', key)))
          await write({ value: 'new', ifAbsent: true }, 'condition failed')
          for (const { body } of await records()) expect(body).toMatchObject({ type, size: 1 })
          await write(change)
          await expectValue(change.value)
        }
    })
  })
})
