import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from './test-cluster/index.js'
import type { ApiResponse } from './testing/api-client.js'
import { bucketClient } from './testing/bucket-client.js'
import { caskade } from './testing/caskade-process.js'
import { redisClient } from './testing/redis-client.js'

// Conditional writes in multi-master buckets, as clients see them. Most tests compare a bucket with strong keys.

type Client = ReturnType<typeof bucketClient>

const rules = ['lww', 'siblings']
const buckets = rules.flatMap((rule) => [1, 2, 3].map((n) => ({ prefix: `${rule}${n}:`, rule, n })))
const prefixes = buckets.map(({ prefix }) => prefix)
const fullPrefixes = ['lww3:', 'siblings3:']

let cluster: TestCluster
let clients: Client[]
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 30_000 } })
  clients = cluster.nodes.map(bucketClient)
  for (const { prefix, ...settings } of buckets) expect((await at(0).create(prefix, settings)).status).toBeLessThan(300)
})
afterAll(() => cluster.close())

/** Returns the client of each node in turn, as `step` increases. */
const at = (step: number): Client => clients[step % clients.length]!
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const valuesOf = ({ body }: ApiResponse): unknown[] =>
  (body.siblings ?? [body]).map(({ value }: { value: unknown }) => value)
const writeBatch = (client: Client, operations: object[]): Promise<ApiResponse> =>
  client.ask('POST', '/api/v1/kv/batch/write?atomic=false', JSON.stringify({ operations }))
const putIf = (client: Client, key: string, value: unknown, condition: unknown, context?: string) =>
  client.put(key, JSON.stringify({ value, condition, context }))

describe('over HTTP', () => {
  /** Each is a body or headers. `NOW` is the key's latest version, and `OLD` one that it does not have. */
  const conditions: [condition: string | undefined, headers?: Record<string, string>][] = [
    ['"ifNotExists"'],
    ['"ifExists"'],
    ['{"ifVersion":0}'],
    ['{"ifVersion":NOW}'],
    ['{"ifVersion":OLD}'],
    [undefined, { 'if-none-match': '*' }],
    [undefined, { 'if-none-match': '"NOW"' }],
    [undefined, { 'if-none-match': '"OLD"' }],
    [undefined, { 'if-match': '*' }],
    [undefined, { 'if-match': '"OLD", "NOW"' }],
    [undefined, { 'if-match': '"OLD"' }],
    ['"ifExists"', { 'if-none-match': '"NOW"' }],
    ['{"ifVersion":OLD}', { 'if-match': '*' }],
  ]
  const cases = conditions.flatMap(([condition, headers = {}]) =>
    ['PUT', 'DELETE'].flatMap((method) => [true, false].map((exists) => ({ method, exists, condition, headers }))),
  )

  /** Runs every case on its own key. Versions in the results are replaced by names, because they differ by bucket. */
  const outcomes = (prefix: string): Promise<object[]> =>
    Promise.all(
      cases.map(async ({ method, exists, condition, headers }, i) => {
        const key = `${prefix}http${i}`
        const now: number = exists ? (await at(i + 1).set(key, 'old')).body.version : 2 ** 40
        const fill = (text: string) => text.replace('NOW', `${now}`).replace('OLD', `${2 ** 41}`)
        const members = [method === 'PUT' && '"value":"new"', condition && `"condition":${fill(condition)}`]
        const filled = Object.fromEntries(Object.entries(headers).map(([name, text]) => [name, fill(text)]))
        const response = await at(i).ask(method, `/api/v1/kv/${key}`, `{${members.filter(Boolean).join()}}`, filled)
        const after = await at(i + 2).get(key)
        const { context: _context, timestamp: _timestamp, ...body } = response.body
        // In a multi-master bucket, a deletion also tells the version that it leaves.
        if (method === 'DELETE' && body.success && body.version === 0) body.version = undefined
        const named = (text: string) =>
          text.replace(/\d+/g, (number) => (+number === now ? 'NOW' : +number === after.body.version ? 'NEW' : number))
        const etag = named(response.headers.get('etag') ?? '')
        const state = after.status === 404 ? [] : valuesOf(after)
        return { ...cases[i], status: response.status, body: named(JSON.stringify(body)), etag, state }
      }),
    )
  let strongOutcomes: Promise<object[]> | undefined

  test.for(prefixes)('PUT and DELETE in %s respond to all conditions as in a strong bucket', async (prefix) => {
    strongOutcomes ??= outcomes('strong:')
    expect(await outcomes(prefix)).toEqual(await strongOutcomes)
  })

  test.for(prefixes)('one of several concurrent writes with the same condition wins in %s', async (prefix) => {
    const key = `${prefix}race`
    let condition: unknown = 'ifNotExists'
    for (const _round of range(2)) {
      const responses = await Promise.all(range(6).map((i) => putIf(at(i), `${key}?consistency=one`, i, condition)))
      const statuses = responses.map(({ status }) => status)
      expect(statuses.toSorted()).toEqual([200, 412, 412, 412, 412, 412])
      const winner = await at(0).get(key)
      expect(valuesOf(winner)).toEqual([statuses.indexOf(200)])
      expect(responses.map(({ body }) => body.version)).toEqual(range(6).map(() => winner.body.version))
      condition = { ifVersion: winner.body.version }
    }
  })

  test.for(fullPrefixes)('a key in %s that is deleted and written again repeats no version', async (prefix) => {
    const key = `${prefix}again`
    const versions: number[] = []
    for (const i of range(12)) {
      const { version } = (await putIf(at(i), key, 'same', 'ifNotExists')).body
      for (const ifVersion of versions.slice(-2)) expect((await putIf(at(i), key, 0, { ifVersion })).status).toBe(412)
      versions.push(version)
      const headers = { 'if-match': i % 2 ? '*' : `"${version}"` }
      expect((await at(i + 1).ask('DELETE', `/api/v1/kv/${key}`, undefined, headers)).status).toBe(200)
    }
    expect(new Set(versions).size).toBe(12)
  })

  test.for(fullPrefixes)('an expired key in %s is absent', async (prefix) => {
    const key = `${prefix}expired`
    expect((await at(0).put(key, '{"value":1,"ttlSeconds":0.05,"condition":"ifNotExists"}')).status).toBe(200)
    await expect.poll(async () => (await at(1).get(key)).status).toBe(404)
    expect(await putIf(at(1), key, 2, 'ifExists')).toMatchObject({ status: 412, body: { version: 0 } })
    expect((await putIf(at(2), key, 3, 'ifNotExists')).status).toBe(200)
    expect(valuesOf(await at(0).get(key))).toEqual([3])
  })

  test('a version stands for all siblings, which a conditional write replaces unless it has a context', async () => {
    const key = 'siblings3:cart'
    const first = (await at(0).set(key, 'tea')).body
    await at(1).set(key, 'milk')
    const both = (await at(2).get(key)).body
    expect(await putIf(at(0), key, 0, { ifVersion: first.version })).toMatchObject({
      status: 412,
      body: { version: both.version },
    })
    const partial = await putIf(at(1), key, 'coffee', { ifVersion: both.version }, first.context)
    expect(valuesOf(partial)).toEqual(['coffee', 'milk'])
    expect((await putIf(at(2), key, 'all', { ifVersion: partial.body.version })).status).toBe(200)
    expect(valuesOf(await at(0).get(key))).toEqual(['all'])
  })

  test.for(fullPrefixes)('a batch with strong keys and keys in %s lists all failed conditions', async (prefix) => {
    const [taken, free, strong] = [`${prefix}taken`, `${prefix}free`, `strong:${prefix}taken`]
    const versions = [(await at(0).set(taken, 'old')).body.version, (await at(0).set(strong, 'old')).body.version]
    const response = await writeBatch(at(1), [
      { key: taken, value: 'plain' },
      { key: strong, value: 'new', condition: 'ifNotExists' },
      { key: free, value: 'first', condition: 'ifNotExists' },
      { key: taken, value: 'new', condition: 'ifNotExists' },
      { key: `${prefix}none`, type: 'delete', condition: 'ifExists' },
      // Conditions see the state before the batch.
      { key: free, value: 'second', condition: 'ifNotExists' },
    ])
    expect([response.status, response.body.error.code]).toEqual([412, 'CASKADE_CONDITION_FAILED'])
    expect(response.body.failed).toEqual([
      { operation: 1, version: versions[1] },
      { operation: 3, version: versions[0] },
      { operation: 4, version: 0 },
    ])
    const read = () => Promise.all([taken, strong, free].map(async (key) => valuesOf(await at(2).get(key))))
    expect(await read()).toEqual([['old'], ['old'], ['second']])

    const operations = [taken, strong].map((key, i) => ({ key, value: 'new', condition: { ifVersion: versions[i] } }))
    expect(await writeBatch(at(2), operations)).toMatchObject({ status: 200, body: { count: 2 } })
    expect(await read()).toEqual([['new'], ['new'], ['second']])
  })
})

test('a large batch has a bounded number of conditional writes in flight, and reports failures by index', async () => {
  const { conditionalWrites } = at(0).node.clusterParts!
  const run = conditionalWrites.run.bind(conditionalWrites)
  let [inFlight, inFlightMax] = [0, 0]
  using _ = vi.spyOn(conditionalWrites, 'run').mockImplementation((...parameters) => {
    inFlightMax = Math.max(inFlightMax, ++inFlight)
    return run(...parameters).finally(() => inFlight--)
  })
  const { version } = (await at(1).set('lww3:many44', 0)).body
  const operations = range(600).map((i) => ({ key: `lww3:many${i}`, value: i, condition: 'ifNotExists' }))
  expect([(await writeBatch(at(0), operations)).body.failed, inFlightMax]).toEqual([[{ operation: 44, version }], 256])
  for (const i of [300, 556, 599]) expect(valuesOf(await at(2).get(`lww3:many${i}`))).toEqual([i])
})

test('a batch refuses a context among several operations on a key with a condition', async () => {
  const key = 'siblings3:mixed'
  const { context } = (await at(0).set(key, 'seen')).body
  await at(1).set(key, 'unseen')
  const response = await writeBatch(at(2), [
    { key, value: 'a', condition: 'ifExists', context },
    { key, value: 'b' },
  ])
  expect([response.status, valuesOf(await at(0).get(key))]).toEqual([400, ['unseen', 'seen']])
})

describe('on the Redis port', () => {
  const commands = [
    'SET @a 1 XX|SET @a 1 NX EXAT 9000000000|SET @a 2 NX|SETNX @a 2|SET @a 2 NX GET|SET @a 3 XX KEEPTTL|GET @a',
    'INCR @a|INCRBY @a 10|DECR @a|DECRBY @a 3|INCRBYFLOAT @a 0.5|INCR @a|APPEND @a x|INCRBYFLOAT @a 1|EXPIRETIME @a',
    'SETRANGE @a 1 yz|SETBIT @a 6 1|SETBIT @a 7 2|BITFIELD @a GET u8 0 INCRBY u8 0 1|BITFIELD @a GET u8 0|GET @a',
    'EXPIRETIME @a|PFADD @a x|GETSET @a 5|EXPIRETIME @a|SET @a 6 GET|SET @a 7 NX XX|GETDEL @a|GETDEL @a|EXISTS @a',
    // Plain and conditional commands of one connection run in order.
    'SET @b 10|INCR @b|SET @b 20|INCR @b|GET @b|DEL @b|INCR @b|EXPIREAT @b 9000000001|INCR @b|EXPIRETIME @b|MGET @a @b',
    'MSET @b 9223372036854775807 @c 1|INCR @b|INCRBY @c x|INCR @c|INCR|DEL @b @c|SETNX @b 1|SET @c 1 XX GET|EXISTS @c',
    'SETRANGE @d 0 |EXISTS @d|APPEND @d |EXISTS @d|SET @d 1 XX PXAT 1|EXISTS @d|SET @d 1 NX EX 0|SETRANGE @d -1 x',
    'PFADD @e a b c|PFADD @e a|PFADD @e d|PFCOUNT @e|SETBIT @f 9 1|BITCOUNT @f',
  ].flatMap((line) => line.split('|'))

  test.for(prefixes)('string commands in %s reply as for strong keys, through every node', async (prefix) => {
    for (const [i, { node }] of clients.entries()) {
      const { all } = await redisClient(node)
      const run = async (start: string) => {
        const replies = await all(...commands.map((command) => command.replaceAll('@', `${start}${i}`)))
        return replies.map((reply, index) => `${commands[index]}: ${reply}`)
      }
      expect(await run(prefix)).toEqual(await run(`strong:${prefix}`))
    }
  })

  test.for(prefixes)('concurrent INCRs through three nodes all count in %s', async (prefix) => {
    const connections = await Promise.all(range(6).map((i) => redisClient(at(i).node)))
    const replies = await Promise.all(connections.map(({ all }) => all(...range(10).map(() => `INCR ${prefix}n`))))
    expect(replies.flat().sort()).toEqual(
      range(60)
        .map((i) => `:${i + 1}`)
        .sort(),
    )
    expect(valuesOf(await at(0).get(`${prefix}n`))).toEqual(['60'])
  })

  test.for(fullPrefixes)('EXPIRE neither fails among concurrent INCRs nor undoes one in %s', async (prefix) => {
    const key = `${prefix}limit`
    const connections = await Promise.all(range(12).map((i) => redisClient(at(i).node)))
    const commands = range(15).flatMap(() => [`INCR ${key}`, `EXPIRE ${key} 1000`])
    const replies = (await Promise.all(connections.map(({ all }) => all(...commands)))).flat()
    expect(replies.filter((_, i) => i % 2 === 1)).toEqual(Array(180).fill(':1'))
    expect(await connections[0]!.all(`INCR ${key}`, `TTL ${key}`)).toEqual([
      ':181',
      expect.stringMatching(/^:(9\d\d|1000)$/),
    ])
  })

  test('commands that compute from the value refuse siblings, and the others replace them', async () => {
    const { all } = await redisClient(at(0).node)
    const withSiblings = async (key: string) => {
      for (const value of ['1', '2']) await at(1).set(key, value)
      return key
    }
    const kept = await withSiblings('siblings3:kept')
    const computing = 'INCR @|DECRBY @ 1|INCRBYFLOAT @ 1|APPEND @ x|SETRANGE @ 0 x|SETBIT @ 0 1|BITFIELD @ SET u8 0 1'
    for (const reply of await all(...computing.replaceAll('@', kept).split('|'))) expect(reply).toMatch(/^-.*siblings/)
    expect(await all(`SET ${kept} 3 NX`, `SETNX ${kept} 3`)).toEqual(['$-1', ':0'])
    expect(valuesOf(await at(2).get(kept))).toEqual(['2', '1'])

    const replacing = { 'SET @ 3 XX': '+OK', 'SET @ 3 GET': '2', 'GETSET @ 3': '2', 'GETDEL @': '2' }
    for (const [i, [command, reply]] of Object.entries(replacing).entries()) {
      const key = await withSiblings(`siblings3:replaced${i}`)
      expect(await all(command.replace('@', key), `INCR ${key}`)).toEqual([reply, command === 'GETDEL @' ? ':1' : ':4'])
    }
  })

  test.for(fullPrefixes)('writes in %s cause one keyspace event, and failed conditions none', async (prefix) => {
    const [listener, admin] = [await redisClient(at(0).node), await redisClient(at(0).node)]
    await admin.all('CONFIG SET notify-keyspace-events K$g')
    try {
      const key = `${prefix}told`
      await listener.all(`SUBSCRIBE __keyspace@0__:${key}`)
      for (const i of range(3)) {
        const { all } = await redisClient(at(i).node)
        await all(`SET ${key} 1 NX`, `SET ${key} 1 NX`, `INCR ${key}`, `APPEND ${key} x`, `INCR ${key}`)
        for (const condition of ['ifNotExists', 'ifExists']) await putIf(at(i), key, 1, condition)
        await all(`GETDEL ${key}`)
        const events = (await listener.read(5)).map((message) => message.split(' ').at(-1))
        expect(events.sort()).toEqual(['append', 'del', 'incrby', 'set', 'set'])
      }
    } finally {
      await admin.all('CONFIG SET notify-keyspace-events ')
    }
  })
})

describe('the command line', () => {
  const run = (line: string, input?: string) => caskade([...line.split(' '), '--url', cluster.url], { input })

  test.for(fullPrefixes)('put and del take conditions in %s', async (prefix) => {
    const key = `${prefix}cli`
    const versionOf = async (line: string) => /^stored, version (\d+)\n$/.exec((await run(line)).out)![1]
    const first = await versionOf(`put ${key} a --if-not-exists`)
    const second = await versionOf(`put ${key} b --if-version ${first}`)
    for (const line of [`put ${key} c --if-not-exists`, `put ${key} c --if-version 1`, `del ${key} --if-version 1`])
      expect(await run(line)).toMatchObject({ code: 1, err: expect.stringContaining(`at version ${second}`) })
    expect(await run(`del ${key} --if-version ${second}`)).toMatchObject({ code: 0, out: 'deleted\n' })
  })

  test.for(fullPrefixes)('import evaluates conditions in %s, and names the line that fails', async (prefix) => {
    const lines = (...keys: string[]) =>
      keys.map((key, value) => `${JSON.stringify({ key: prefix + key, value, condition: 'ifNotExists' })}\n`).join('')
    expect((await run('import -', lines('i1', 'i2'))).code).toBe(0)
    expect(await run('import -', lines('i3', 'i1'))).toMatchObject({
      code: 1,
      err: expect.stringContaining('line 2: '),
    })
    expect((await run('import - --skip-bad-lines', lines('i2', 'i4', 'i4'))).out).toContain('skipped 2 bad lines')
    const values = await Promise.all(['i1', 'i2', 'i4'].map(async (key) => valuesOf(await at(1).get(prefix + key))))
    expect(values).toEqual([[0], [1], [1]])
  })

  test('import evaluates the condition of a record with siblings once, and replaces all values', async () => {
    const key = 'siblings3:imported'
    const line = (condition: string, ...values: string[]) =>
      JSON.stringify({ key, condition, value: values[0], siblings: values.map((value) => ({ value })) })
    expect((await run('import -', line('ifNotExists', 'a', 'b'))).code).toBe(0)
    expect((await run('import -', line('ifNotExists', 'c', 'd'))).code).toBe(1)
    expect(valuesOf(await at(1).get(key))).toEqual(['a', 'b'])
    expect((await run('import -', line('ifExists', 'e', 'f', 'g'))).code).toBe(0)
    expect(valuesOf(await at(2).get(key))).toEqual(['e', 'f', 'g'])
  })

  test('import skips all parts of a large record whose condition fails', async () => {
    const key = 'siblings3:large'
    await at(0).set(key, 'kept')
    const siblings = range(70).map((i) => ({ value: `${i}`.padEnd(200_000, 'x') }))
    const { out } = await run(
      'import - --skip-bad-lines',
      JSON.stringify({ key, condition: 'ifNotExists', value: 0, siblings }),
    )
    expect([out, valuesOf(await at(1).get(key)).length]).toEqual([expect.stringContaining('skipped 1 bad line'), 1])
  })
})

test('an isolated node refuses conditional writes, and still deletes and sets expiries with small quorums', async () => {
  await using split = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 1500 } })
  const [alone, other] = [bucketClient(split.node(3)), bucketClient(split.node(1))]
  const patiently = { timeout: 60_000 }
  // Redis commands use the bucket's quorums.
  for (const [prefix, quorums] of Object.entries({ 'm:': { n: 3 }, 'one:': { n: 1 }, 'small:': { n: 3, r: 1, w: 1 } }))
    await expect.poll(async () => (await other.create(prefix, quorums)).body.state, patiently).toBe('active')
  const local = range(100)
    .map((i) => `one:${i}`)
    .find((key) => split.leaderOf(key) === split.node(3))!
  for (const key of ['m:a', 'm:b', 'small:a', local])
    await expect.poll(async () => (await other.set(`${key}?consistency=all`, 1)).status, patiently).toBe(200)
  split.partition(3)
  // An isolated node closes a connection that has got TRYAGAIN.
  const send = async (...commands: string[]) => (await redisClient(alone.node)).all(...commands)
  await expect.poll(() => send(`SET ${local} 2 NX`), patiently).toEqual([expect.stringMatching(/^-TRYAGAIN/)])

  const [refused, [reply]] = await Promise.all([putIf(alone, 'm:a?w=1', 2, 'ifExists'), send(`INCR ${local}`)])
  expect(refused.body.error.code).toMatch(/^CASKADE_(UNAVAILABLE|UNCERTAIN)$/)
  expect(reply).toMatch(/^-TRYAGAIN/)
  expect(valuesOf(await alone.get('m:a?consistency=one'))).toEqual([1])

  const remove = (key: string) => alone.ask('DELETE', `/api/v1/kv/${key}?consistency=one`, '{"condition":"ifExists"}')
  expect([(await remove('m:a')).status, (await remove('m:a')).status]).toEqual([200, 412])
  const operations = [{ type: 'delete', key: 'm:b', condition: 'ifExists' }]
  const path = '/api/v1/kv/batch/write?atomic=false&consistency=one'
  expect((await alone.ask('POST', path, JSON.stringify({ operations }))).status).toBe(200)
  const partly = await writeBatch(alone, [
    { key: local, value: 1 },
    { key: 'm:c', value: 1, condition: 'ifNotExists' },
  ])
  expect(partly.body.error.message).toMatch(
    /^1 of the batch's 2 multi-master keys failed, and the remaining keys may have been/,
  )
  expect(await send(`EXPIRE ${local} 500`, `GET ${local}`, 'DEL small:a')).toEqual([':1', '1', ':1'])
  // One replica of one is a majority, so this deletion is a conditional write.
  expect(await send(`DEL ${local}`)).toEqual([expect.stringMatching(/^-TRYAGAIN/)])
})
