import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { createTestCluster, type TestCluster } from '../../test-cluster/index.js'
import { bucketClient } from '../../testing/bucket-client.js'
import { redisClient } from '../../testing/redis-client.js'

let cluster: TestCluster
let a: ReturnType<typeof bucketClient>
let b: typeof a
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 4, partitions: 8, config: { requestTimeoutMs: 30_000 } })
  a = bucketClient(cluster.node(1))
  b = bucketClient(cluster.node(4))
  await a.create('l:')
  await a.create('s:', { rule: 'siblings', siblingsMax: 4 })
  await a.create('t:', { kind: 'strong', ttlSeconds: 1000 })
  await a.create('u:', { ttlSeconds: 1000 })
})
afterAll(() => cluster.close())

const valuesOf = ({ body }: { body: { siblings: { value: unknown }[] } }) => body.siblings.map(({ value }) => value)
const numbered = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const writePerPartition = (...operations: object[]) =>
  a.ask('POST', '/api/v1/kv/batch/write?atomic=false', JSON.stringify({ operations }))

describe('over HTTP', () => {
  test('a batch with a malformed session token writes nothing', async () => {
    const body = '{"operations":[{"key":"l:token","value":1}]}'
    const { status } = await a.ask('POST', '/api/v1/kv/batch/write?atomic=false', body, { 'caskade-session': '?' })
    expect([status, (await a.get('l:token')).status]).toEqual([400, 404])
  })

  test('PUT and DELETE take a context in the body, unless the header has another one', async () => {
    const ask = (method: string, body: object, headers?: Record<string, string>) =>
      b.ask(method, '/api/v1/kv/s:body', JSON.stringify(body), headers)
    const first = (await a.set('s:body', 1)).body.context
    const { context, siblings } = (await ask('PUT', { value: 2, context: first }, { 'caskade-context': first })).body
    expect(siblings).toBeUndefined()
    const third = (await ask('PUT', { value: 3, context })).body
    expect(third.siblings).toBeUndefined()
    await a.set('s:body', 4)
    expect((await ask('DELETE', { context }, { 'caskade-context': first })).text).toContain('different causal contexts')
    expect((await ask('DELETE', { condition: { ifVersion: 1 } })).status).toBe(412)
    expect((await ask('DELETE', { context: third.context })).status).toBe(200)
    expect(await a.get('s:body')).toMatchObject({ status: 200, body: { value: 4 } })
    expect((await ask('DELETE', { condition: 'ifExists' })).status).toBe(200)
    expect((await ask('DELETE', { condition: 'ifExists' })).status).toBe(412)
  })

  test.for([
    ['x:', { kind: undefined }, 'needs a kind'],
    ['x:', { kind: 'strong', n: 2 }, 'n applies only to multi-master buckets'],
    ['x:', { n: 4 }, 'must be at most 3'],
    ['x:', { r: 4, w: 1 }, 'r and w at most n'],
    ['x:', { rule: 'first' }, 'must be "lww" or "siblings"'],
    ['x:', { ttl: 1 }, 'unknown member "ttl"'],
    ['x'.repeat(256), {}, 'at most 255 bytes'],
    ['l:', { kind: 'strong', n: 2 }, 'n applies only to multi-master buckets'],
    ['s:', { rule: 'lww', siblingsMax: 2 }, 'siblingsMax applies only'],
  ] as const)('the bucket "%s" with %j is refused', async ([prefix, settings, message]) => {
    const before = await a.ask('GET', '/api/v1/buckets')
    expect((await a.create(prefix, settings)).body.error.message).toContain(message)
    expect((await a.ask('GET', '/api/v1/buckets')).text).toBe(before.text)
  })

  test('siblings come with the status 300 and one context, which replaces only them', async () => {
    await a.set('s:cart', ['tea'])
    expect(valuesOf(await b.set('s:cart', 'milk'))).toEqual(['milk', ['tea']])
    const both = await a.get('s:cart', { accept: 'application/octet-stream' })
    expect([both.status, both.body.value, valuesOf(both)]).toEqual([300, 'milk', ['milk', ['tea']]])
    expect(both.headers.get('caskade-context')).toBe(both.body.context)
    expect((await a.ask('GET', '/api/v1/explain/s:cart')).body.summary[0]).toContain('multi-master bucket "s:"')
    await a.set('s:cart', 'late')
    const merged = await b.set('s:cart', 'both', both.body.context)
    expect(valuesOf(merged)).toEqual(['both', 'late'])
    await b.set('s:cart', 'all', merged.body.context)
    expect(await a.get('s:cart')).toMatchObject({ status: 200, body: { value: 'all' } })
    await a.del('s:cart')
    expect((await b.get('s:cart')).status).toBe(404)
  })

  test("explain names the partition's leader for a multi-master key too", async () => {
    const leadersOf = (prefix: string) =>
      Promise.all(
        [...'abcdefghijklmnopqrstuvwxyz'].map(
          async (tag) => (await a.ask('GET', `/api/v1/explain/${prefix}%7B${tag}%7D`)).body.leader,
        ),
      )
    await vi.waitFor(async () => expect(await leadersOf('l:')).toEqual(await leadersOf('t:')), 5000)
  })

  test('a write is refused if it would make too many siblings', async () => {
    for (let i = 0; i < 4; i++) await a.set('s:full', i)
    expect(await b.set('s:full', 4)).toMatchObject({
      status: 409,
      body: { error: { code: 'CASKADE_TOO_MANY_SIBLINGS' } },
    })
    const remove = () => a.ask('DELETE', '/api/v1/kv/s:full', undefined, { 'if-match': '*' })
    expect([(await remove()).status, (await remove()).status]).toEqual([200, 412])
  })

  test('a session read finds what its contexts have seen', async () => {
    const contexts = [await a.set('l:session?w=1', 1), await b.set('l:session?w=1', 2)].map(({ body }) => body.context)
    expect((await b.get('l:session?consistency=session', { 'caskade-context': contexts.join() })).body.value).toBe(2)
    for (const context of ['!', 'AAAA', 'AAAA,AAAA']) {
      expect((await b.get('l:session?consistency=session', { 'caskade-context': context })).status).toBe(400)
      expect((await b.set('s:session', 1, context)).status).toBe(400)
    }
  })

  test('what needs the other kind of bucket is refused, and writes nothing', async () => {
    const both = [
      { key: 'no', value: 1 },
      { key: 'l:no', value: 1 },
    ]
    for (const { body } of [
      await a.put('l:no?consistency=strong', '{"value":1,"condition":"ifNotExists"}'),
      await a.write(...both),
      await a.transact(both),
      await writePerPartition(...both, { key: 'no', value: 1, context: 'AA' }),
      await a.get('l:no?consistency=strong'),
      await a.set('no?w=3', 1),
      await a.set('no?consistency=all', 1),
    ])
      expect(body.error.code).toBe('CASKADE_WRONG_BUCKET_KIND')
    expect((await a.set('l:no?w=4', 1)).status).toBe(400)
    expect((await a.set('l:no', 'x'.repeat((4 << 20) + 1))).status).toBe(413)
    expect((await b.batch('no', 'l:no')).body.items).toMatchObject([{ found: false }, { found: false }])
  })

  test('batches have keys of both kinds, and write each key in order', async () => {
    await writePerPartition(...['l:b', 'b', 'l:b', 's:b', 'c', 'l:b'].map((key, value) => ({ key, value })))
    const { items } = (await b.batch('c', 'l:b', 'l:none', 'b', 's:b')).body
    expect(items.map(({ value }: { value: number }) => value)).toEqual([4, 5, undefined, 1, 3])
  })

  test('a long batch read of both kinds has the same items with atomic=false', async () => {
    const keys = numbered('', 150).map((number, i) => `${['l:', '', 's:'][i % 3]}long${number}`)
    await writePerPartition(...keys.map((key) => ({ key, value: key })))
    const { body, text } = await b.ask('POST', '/api/v1/kv/batch?atomic=false', JSON.stringify({ keys }))
    expect(body.items.map(({ value }: { value: string }) => value)).toEqual(keys)
    expect((await b.batch(...keys)).text).toBe(text)
  })

  test('an export has all siblings, and an import brings them back', async () => {
    for (const value of ['one', { n: 2 }]) await a.set('s:export', value)
    const lines = () => b.ask('GET', '/api/v1/kv?prefix=s:exp', undefined, { accept: 'application/x-ndjson' })
    const { text } = await lines()
    await a.del('s:export')
    expect((await lines()).text).toBe('')
    await a.ask('POST', '/api/v1/kv/batch/write?atomic=false', text, { 'content-type': 'application/x-ndjson' })
    expect(valuesOf(await b.get('s:export'))).toEqual([{ n: 2 }, 'one'])
  })
})

describe('on the Redis port', () => {
  test.for(['l:', 's:'])('a pipeline in the bucket %s has the same replies as in a strong one', async (prefix) => {
    const { all } = await redisClient(b.node)
    const commands = [
      ...numbered('SET @a ', 30).flatMap((set) => [set, 'GET @a']),
      ...'TTL @a|EXPIREAT @a 9000000000|EXPIRETIME @a|SET @a new KEEPTTL|EXPIRETIME @a|EXPIRE @a 5 NX|PERSIST @a'.split(
        '|',
      ),
      ...'MSET @b 1 @c 2 @b 3|MGET @a @none @b @c|EXISTS @a @a @none|STRLEN @a|TYPE @a|GETRANGE @a 1 2|MSET @a 1 @b'.split(
        '|',
      ),
      ...'GETEX @c EXAT 9000000001|EXPIRETIME @c|EXPIRE @c -1|GET @c|SETEX @c 0 x|SET @c x EX|EXPIRE @none 5'.split(
        '|',
      ),
      ...'SET plain p|MGET @b plain @a|DEL @a plain @a @none|UNLINK @b|MGET @a @b plain'.split('|'),
    ]
    const run = (start: string) => all(...commands.map((command) => command.replaceAll('@', `${start}r`)))
    expect(await run(prefix)).toEqual(await run('strong:'))
  })

  test('commands with several keys, collections, transactions and scripts name the other kind of bucket', async () => {
    const { all, last } = await redisClient(b.node)
    const commands =
      'MSETNX l:n 1 l:m 1|COPY l:n l:m|LPUSH l:n 1|RENAME x l:n|WATCH l:n|MSET l:n 1 x 1|EVAL return(1) 2 l:n l:m'
    for (const reply of await all(...commands.split('|'), "EVAL return(redis.call('GET','l:{x}')) 1 x"))
      expect(reply).toMatch(/^-WRONGBUCKET .*strong bucket.* multi-master bucket "l:"/)
    expect(await last('MULTI', 'SET x 1', 'SET l:n 1', 'EXEC')).toContain('EXECABORT')
    expect(await all('SELECT 1', 'INCR l:n', 'MOVE l:n 0')).toEqual([
      '+OK',
      ':1',
      expect.stringContaining('WRONGBUCKET'),
    ])
  })

  test('GET has the latest sibling, EXPIRE drops none, and SET replaces all', async () => {
    const { all } = await redisClient(b.node)
    for (const value of ['old', 'new']) await a.set('s:two', value)
    expect(await all('GET s:two', 'EXPIRE s:two 50', 'SET s:two one')).toEqual([
      'new',
      expect.stringContaining('has siblings'),
      '+OK',
    ])
    expect((await a.get('s:two')).status).toBe(200)
  })

  test('commands that replace what they read retry when concurrent writers fill the siblings', async () => {
    await a.create('hot:', { rule: 'siblings', siblingsMax: 1 })
    const clients = await Promise.all(Array.from({ length: 12 }, (_, i) => redisClient(i % 2 ? a.node : b.node)))
    const replies = await Promise.all(
      clients.map(({ all }, i) =>
        all(`SET hot:a ${i}`, `MSET hot:${i} ${i} hot:a ${i} hot:b ${i}`, 'EXPIRE hot:b 500', `DEL hot:${i} hot:a`),
      ),
    )
    // Each DEL must reply at least 1, for the key that only its own client uses, even if the DEL was retried because of
    // contention on the shared key `hot:a`.
    for (const each of replies) expect(each).toEqual(['+OK', '+OK', ':1', expect.stringMatching(/^:[12]$/)])
    const replacing = (value: number) =>
      a.ask(
        'POST',
        '/api/v1/kv/batch/write?atomic=false&replace=true',
        JSON.stringify({ operations: [{ key: 'hot:c', value }] }),
      )
    const responses = await Promise.all([...clients.keys()].flatMap((i) => [replacing(i), b.del('hot:c')]))
    expect(responses.filter(({ status }) => status !== 200)).toEqual([])
  })

  test('EXPIRE does not bring back the value that a SET has replaced meanwhile', async () => {
    const [one, other] = [await redisClient(a.node), await redisClient(b.node)]
    for (let i = 0; i < 30; i++) {
      await Promise.all([one.last('EXPIRE l:race 1000'), other.last(`SET l:race ${i}`)])
      expect(await one.last('GET l:race')).toBe(String(i))
    }
  })

  test.for(['t:', 'u:'])('writes without an expiry get that of the bucket %s', async (prefix) => {
    const { all } = await redisClient(b.node)
    await a.set(`${prefix}0`, 1)
    await all(`MSET ${prefix}1 x ${prefix}2 x`, `SET ${prefix}3 x EX 5000`)
    await a.create(prefix, { kind: undefined, ttlSeconds: 2000 })
    await b.set(`${prefix}4`, 1)
    const left = await all(...numbered(`TTL ${prefix}`, 5))
    expect(left.map((reply) => Math.round(Number(reply.slice(1)) / 1000))).toEqual([1, 1, 1, 5, 2])
  })

  test('writes have keyspace notifications', async () => {
    const [listener, writer] = [await redisClient(b.node), await redisClient(b.node)]
    await listener.all('CONFIG SET notify-keyspace-events E$', 'SUBSCRIBE __keyevent@0__:set')
    await writer.all('SET l:told 1', 'CONFIG SET notify-keyspace-events ')
    expect(await listener.read(1)).toEqual(['*3 message __keyevent@0__:set l:told'])
  })
})

test('listings have each key once, and FLUSHALL deletes all', async () => {
  const { last } = await redisClient(b.node)
  expect(await last('FLUSHALL', 'DBSIZE')).toBe(':0')
  const keys = ['a:', 'l:', 'm:', 's:', 'z:'].flatMap((prefix) => numbered(prefix, prefix === 'l:' ? 200 : 12)).sort()
  await writePerPartition(...[...keys, 'l:gone'].map((key) => ({ key, value: 1 })), { type: 'delete', key: 'l:gone' })
  for (const limit of [7, 1000]) {
    expect(await b.keys(`limit=${limit}`)).toEqual(keys)
    const listed = await b.keys(`limit=${limit}&unordered=true`)
    expect(listed.toSorted()).toEqual(keys)
    expect(listed.map(([first]) => first)).toEqual(keys.map(([first]) => first))
  }
  for (const prefix of ['l', 's:1', 'm'])
    expect(await b.keys(`prefix=${prefix}`)).toEqual(keys.filter((key) => key.startsWith(prefix)))
  expect((await last('KEYS *')).split(' ').slice(1).sort()).toEqual(keys)
  const range = { gte: Buffer.from('s:3'), lt: Buffer.from('s:6') }
  const { entries } = await b.node.clusterParts!.listing.page(range)
  expect(entries.map(({ key }) => Buffer.from(key).toString())).toEqual(['s:3', 's:4', 's:5'])
  await expect(b.node.clusterParts!.listing.page({ ...range, reverse: true, order: 'store' })).rejects.toThrow(
    'cannot be reversed',
  )
  const scanned: string[] = []
  let cursor = '0'
  do {
    const [, next, , ...found] = (await last(`SCAN ${cursor} COUNT 30`)).split(' ')
    scanned.push(...found)
    cursor = next!
  } while (cursor !== '0')
  expect(scanned.sort()).toEqual(keys)
  expect(await last('FLUSHDB', 'EXISTS l:1 s:1 z:1')).toBe(':0')
})
