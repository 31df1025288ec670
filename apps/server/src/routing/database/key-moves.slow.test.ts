import { expect, test, vi } from 'vitest'
import { type Clients, connectTo, emptyCluster, linesOf } from '../../testing/nested-buckets.js'
import { redisClient } from '../../testing/redis-client.js'
import { ended, stopBefore } from '../../testing/stopped-moves.js'

const pollOptions = { timeout: 60_000, interval: 20 }
const keys = Array.from({ length: 400 }, (_, i) => `user:${100 + i}`)
const [early, late] = [keys[0]!, keys.at(-1)!]

async function filled(from: 'strong' | 'multi-master' | undefined, nodes = 1): Promise<Clients> {
  const clients = await emptyCluster({ nodes })
  if (from !== undefined) await clients.http.create('user:', { kind: from })
  await clients.redis.all(...keys.map((key) => `SET ${key} old`))
  return clients
}

test('the command checks a standalone node without changing it, moves its keys, and moves them back', async () => {
  const clients = await filled(undefined)
  const { run, attempt, redis, server } = clients
  await redis.last('SADD user:set a')
  const refused = await attempt('bucket put user: --kind multi-master --dry-run')
  expect([refused.code, refused.out]).toEqual([
    1,
    expect.stringMatching(/^The keys cannot move:\n {2}the key "user:set" is a hash/),
  ])
  expect((await attempt('bucket put user: --kind multi-master')).err).toContain('"user:set" is a hash')
  await redis.last('DEL user:set')
  expect(await run('bucket put user: --kind multi-master --dry-run')).toMatch(
    /^400 keys would move.\n.*refuse transactions/,
  )
  expect(server.clusterParts!.localMember.isClustered).toBe(false)

  expect(await run('bucket put user: --kind multi-master --wait')).toMatch(/\nuser: +multi-master +3 .*\n$/)
  expect(await redis.all(`GET ${late}`, 'DBSIZE', 'SADD user:set a')).toEqual([
    'old',
    ':400',
    expect.stringMatching(/^-WRONGBUCKET/),
  ])
  expect(await run('bucket del user: --dry-run')).toMatch(/^400 keys would move/)
  expect(await run('bucket del user: --wait')).toBe('deleted\n')
  expect(await redis.all(`GET ${late}`, 'DBSIZE', 'SADD user:set a')).toEqual(['old', ':400', ':1'])
})

test.each([
  ['strong', 'multi-master'],
  ['multi-master', 'strong'],
] as const)('halfway from %s to %s, clients and operators see one database', async (from, to) => {
  const clients = await filled(from, 3)
  const { run, redis, http } = clients
  const stop = stopBefore(clients, 'hold')
  expect(await run(`bucket put user: --kind ${to}`)).toContain('repeat the command with --wait')
  await stop.reached

  expect(await run('bucket list')).toContain(`${to} (moving, 64 %)`)
  expect(await run('status')).toMatch(/keys of the bucket "user:" are moving.*256 of about 400/s)
  expect(await redis.all(`MSET ${early} a ${late} b`, `MGET ${late} ${early}`, 'DBSIZE')).toEqual([
    '+OK',
    '*2 b a',
    ':400',
  ])
  expect(await redis.last(`MSET ${early} a ${late} b other c`)).toMatch(/^-WRONGBUCKET/)
  expect(await redis.last('RANDOMKEY')).toMatch(/^user:/)
  expect((await redis.last('KEYS *')).split(' ').slice(1)).toEqual(keys)
  expect(await http.keys('unordered=true&limit=150')).toEqual(keys)
  const [header, ...lines] = (await run('export -')).trimEnd().split('\n')
  expect(header).not.toContain('keysMoved')
  expect([header!, ...lines].flatMap((line) => JSON.parse(line).key ?? [])).toEqual(keys)
  expect(await redis.all(`SADD ${early}s a`, `SADD ${late}s a`)).toEqual(
    Array(2).fill(expect.stringMatching(/^-WRONGBUCKET/)),
  )
  const retry = `CASKADE.WRITE ${to === 'strong' ? early : late} 0 v 0    lane 1 1`
  expect(await redis.last(retry)).toMatch(/^-ERR CASKADE_UNCERTAIN .*its key has moved/)
  expect(await redis.last(retry.replace(/user:\d+/, 'other'))).toMatch(/^:\d+$/)

  stop.resume()
  expect(await run(`bucket put user: --kind ${to} --wait`)).toMatch(new RegExp(`\nuser: +${to} +[-3] `))
})

test('requests for a closed window wait in their order, and others do not', async () => {
  const clients = await filled('multi-master')
  const { redis, http, server } = clients
  const queued = await redisClient(server)
  await queued.all('MULTI', `SET ${keys.at(-2)} queued`)
  const stop = stopBefore(clients, 'switch')
  await http.create('user:', { kind: 'strong' })
  await stop.reached
  const waits = vi.spyOn(server.clusterParts!.localMember, 'windowEnded')
  const pending = Promise.all([
    redis.all(`SET ${early} 1`, `APPEND ${late} er`, `GET ${late}`, `INCR ${early}`),
    queued.last('EXEC'),
    http.get(keys.at(-3)!).then(({ body }) => body.value),
    http.set(keys.at(-4)!, 'new').then(({ status }) => status),
    http.keys('prefix=user:49').then(({ length }) => length),
  ])
  await expect.poll(() => waits.mock.calls.length, pollOptions).toBe(5)
  expect(await (await redisClient(server)).last(`GET ${early}`)).toBe('1')
  stop.resume()
  expect(await pending).toEqual([['+OK', ':5', 'older', ':2'], '*1 +OK', 'old', 200, 10])
})

test.each([
  ['strong', { kind: 'multi-master' }],
  ['multi-master', { kind: 'strong' }],
  ['multi-master', { rule: 'siblings' }],
] as const)('an index check counts a key once while both stores have it: from %s to %j', async (from, settings) => {
  const clients = await filled(from)
  const { redis, http, run } = clients
  await redis.all(...keys.map((key) => `SET ${key} {"n":1}`))
  await run('index put by-n n')
  const stop = stopBefore(clients, 'switch')
  await http.create('user:', settings)
  await stop.reached
  expect(await run('index check by-n')).toBe('Records: 400. Entries: 400.\nThe index matches the records.\n')
  stop.resume()
  await ended(clients)
})

test('a SCAN that has begun before a move misses no key', async () => {
  const clients = await filled('multi-master')
  const { redis, http } = clients
  const scanned: string[] = []
  async function scan(cursor: string): Promise<string> {
    const [, next, , ...found] = (await redis.last(`SCAN ${cursor} COUNT 50`)).split(' ')
    scanned.push(...found)
    return next!
  }
  let cursor = await scan('0')
  const stop = stopBefore(clients, 'hold')
  await http.create('user:', { rule: 'siblings' })
  await stop.reached
  while (cursor !== '0') cursor = await scan(cursor)
  expect([...new Set(scanned)].sort()).toEqual(keys)
  stop.resume()
})

test('a cached key is invalidated when it moves, and others are not', async () => {
  const clients = await filled('strong')
  const [stop, end] = [stopBefore(clients, 'hold'), stopBefore(clients, 'end')]
  await clients.http.create('user:')
  await stop.reached
  const caching = await redisClient(clients.server)
  await caching.all('HELLO 3', 'CLIENT TRACKING ON', 'GET other', `GET ${late}`)
  const messages = new Set<string>()
  async function pushed(): Promise<string[]> {
    for (let [next] = await caching.all('PING'); next !== '+PONG'; [next] = await caching.read(1)) messages.add(next!)
    return [...messages]
  }
  expect(await pushed()).toEqual([])
  stop.resume()
  await end.reached
  await expect.poll(pushed, pollOptions).toEqual([`>2 invalidate *1 ${late}`])
  end.resume()
})

test.each([
  [{ kind: 'strong' }, false],
  [{ rule: 'siblings' }, true],
])('an update that has read its key before a move to %j is a conflict', async (settings, merges) => {
  const clients = await filled('multi-master')
  const client = await connectTo(clients)
  const replaces = await client.get(Buffer.from(early))
  await clients.http.create('user:', settings)
  await ended(clients)
  const put = { type: 'put', key: Buffer.from(early), value: Buffer.from('new'), tag: 0, replaces } as const
  expect(await client.rawUpdate(put, merges)).toBeUndefined()
  expect(await clients.redis.last(`GET ${early}`)).toBe('old')
})

test('an import does not move the keys of its destination', async () => {
  const source = await emptyCluster()
  await source.http.create('user:')
  await source.run('import -', linesOf([{ key: 'user:1', value: 1 }]))
  const { attempt, http } = await filled(undefined)
  expect((await attempt('import -', await source.run('export -'))).err).toContain('the node has keys with its prefix')
  expect((await http.ask('GET', '/api/v1/buckets')).body.buckets).toEqual([])
})
