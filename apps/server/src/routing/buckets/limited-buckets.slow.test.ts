import { join } from 'node:path'
import { backup, restore } from '@caskade/backup'
import { connect } from '@caskade/client'
import { gates } from '@caskade/cluster/internal'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { caskade } from '../../testing/caskade-process.js'
import { type Clients, clientsOf, emptyCluster, linesOf, nodeOn } from '../../testing/nested-buckets.js'
import { temporaryDirectory } from '../../testing/test-node.js'
import { withOwnSecret } from '../../testing/user-clients.js'

const pollOptions = { timeout: 60_000, interval: 20 }
const names = (prefix: string, from: number, to: number) =>
  Array.from({ length: to - from }, (_, i) => `${prefix}${1000 + from + i}`)
/** Each record has 100 bytes. */
const sets = (prefix: string, from: number, to: number) =>
  names(prefix, from, to).map((key) => `SET ${key} ${'v'.repeat(100 - key.length)}`)
const countOf = async ({ redis }: Clients, prefix: string) => Number((await redis.last(`KEYS ${prefix}*`)).match(/\d+/))
const untilCount = (clients: Clients, prefix: string, count: number) =>
  expect.poll(() => countOf(clients, prefix), pollOptions).toBe(count)
const bucketsOf = async ({ http }: Clients) => (await http.ask('GET', '/api/v1/buckets')).body.buckets
const isClustered = ({ server }: Clients): boolean => server.clusterParts?.localMember.isClustered === true
const limitsOf = ({ server }: Clients) => server.partitions!.node.topology!.catalog!.value.bucketLimits
const alone = async (config = {}) => nodeOn(await temporaryDirectory(), config)
const limited = (prefix: string, maxBytes: number) => ({ prefix, kind: 'strong', state: 'active', maxBytes })

describe.each([
  ['a standalone node', () => alone()],
  ['a Bitcask node', () => alone({ store: 'bitcask' })],
  ['a multi-master cluster', () => emptyCluster({ nodes: 3, defaultBucket: 'multi-master' })],
])('%s', (_, start) => {
  test('each limit evicts only the least recently used keys of its bucket', async () => {
    const clients = await start()
    const { run, redis } = clients
    const wasClustered = isClustered(clients)
    for (const prefix of ['page:', 'page:small:']) await run(`bucket put ${prefix} --kind strong --max-bytes 1mb`)
    await redis.all('SELECT 3', ...sets('page:', 0, 150), 'SELECT 0')
    await redis.all(...['job:', 'page:small:', 'page:', 'pagf'].flatMap((prefix) => sets(prefix, 0, 300)))
    await redis.all('GET page:1000', 'GET page:small:1001')
    expect(await run('bucket put page: --max-bytes 10000')).toContain('strong (up to 9.8 KiB)')
    await run('bucket put page:small: --max-bytes 2000')
    await untilCount(clients, 'page:1', 100)
    await untilCount(clients, 'page:small:', 20)
    expect(await redis.all('EXISTS page:1000 page:small:1001', 'DBSIZE', 'SELECT 3', 'DBSIZE', 'SELECT 0')).toEqual([
      ':2',
      ':720',
      '+OK',
      ':150',
      '+OK',
    ])
    expect(await redis.last('CONFIG GET maxmemory-policy')).toContain('noeviction')
    await expect
      .poll(() => run('status'), pollOptions)
      .toContain('keys of the bucket "page:" are deleted above 9.8 KiB; 9.8 KiB at the last count')
    expect(isClustered(clients)).toBe(wasClustered)
  })

  test('a collection counts with its members, and is evicted whole', async () => {
    const clients = await start()
    const { run, redis } = clients
    const push = (key: string) => `RPUSH ${key} ${names('x'.repeat(96), 0, 300).join(' ')}`
    await run('bucket put queue: --kind strong --max-bytes 1g')
    await run('bucket put page: --kind strong --max-bytes 1g')
    await redis.all(push('queue:jobs'), push('page:old'), push('page:new'))
    await redis.last('LLEN page:new')
    await run('bucket put page: --max-bytes 45000')
    await untilCount(clients, 'page:', 1)
    expect(await redis.all('LLEN queue:jobs', 'LLEN page:old', 'LLEN page:new')).toEqual([':300', ':0', ':300'])
  })
})

test('a bucket with only a limit survives a restart and new buckets around it, and ends with its limit', async () => {
  const dataDir = await temporaryDirectory()
  const first = await nodeOn(dataDir)
  for (const prefix of ['page:', 'other:']) await first.run(`bucket put ${prefix} --kind strong --max-bytes 10000`)
  await first.run('bucket put other: --max-bytes 0')
  await first.run('bucket put gone: --kind strong --max-bytes 1')
  await first.run('bucket del gone:')
  expect((await first.attempt('bucket put --default --kind multi-master --owners 9')).code).toBe(1)
  expect([await bucketsOf(first), isClustered(first)]).toEqual([[limited('page:', 10_000)], false])
  await first.server.close()
  await expect(nodeOn(dataDir, { defaultBucket: 'multi-master' })).rejects.toThrow('has buckets with size limits')

  const second = await nodeOn(dataDir)
  await second.redis.all(...sets('page:', 0, 50))
  await second.run('bucket put --default --kind multi-master')
  await second.run('bucket put page:pinned: --kind strong')
  await second.redis.all(...sets('page:pinned:', 0, 200), ...sets('page:', 50, 300))
  await untilCount(second, 'page:1', 100)
  expect(await countOf(second, 'page:pinned:')).toBe(200)
  expect((await bucketsOf(second))[1]).toEqual(limited('page:', 10_000))
})

test('a limit is refused where it would have no effect, or could evict other keys', async () => {
  const clients = await emptyCluster()
  const { run, attempt, http } = clients
  const refusalOf = async (line: string) => (await attempt(line)).err
  await run('bucket put user: --kind multi-master')
  await run('bucket put page: --kind strong --max-bytes 1mb')
  await run('bucket put page:pinned: --kind strong')
  const before = await bucketsOf(clients)
  for (const flags of ['user:', 'new: --kind multi-master'])
    expect(await refusalOf(`bucket put ${flags} --max-bytes 1mb`)).toContain('add --kind strong')
  expect(await refusalOf('bucket put new: --max-bytes 1mb')).toContain('needs a kind')
  expect(await refusalOf('bucket put page: --kind multi-master')).toContain('add --max-bytes 0')
  expect(await refusalOf('bucket del page:pinned:')).toContain('could evict them')
  for (const maxBytes of [-1, 1.5, '1mb']) expect((await http.create('page:', { maxBytes })).status).toBe(400)
  expect(await clients.redis.last('CASKADE.BACKUP BUCKET page: {"maxBytes":1}')).toContain('valid bucket settings')
  expect(await bucketsOf(clients)).toEqual(before)

  await clients.redis.last('CONFIG SET maxmemory 1g maxmemory-policy allkeys-lru')
  expect((await attempt('doctor')).out.replace(/\s+/g, ' ')).toContain('also evicts the keys outside them')
  await run('bucket del page:')
  await run('bucket del page:pinned:')
  expect(limitsOf(clients)).toBeUndefined()
})

test('a bucket gives up its limit to become multi-master, and gets one as its keys move back', async () => {
  const clients = await alone()
  const { run, redis } = clients
  await run('bucket put page: --kind strong --max-bytes 1mb')
  await redis.all(...sets('page:', 0, 300), ...sets('job:', 0, 300))
  await run('bucket put page: --kind multi-master --max-bytes 0 --wait')
  expect([await redis.last('DBSIZE'), limitsOf(clients)]).toEqual([':600', undefined])
  await run('bucket put page: --kind strong --max-bytes 10000 --wait')
  await untilCount(clients, 'page:', 100)
  await run('bucket put --default --kind multi-master --wait')
  expect([await redis.last('DBSIZE'), (await bucketsOf(clients))[1]]).toEqual([':400', limited('page:', 10_000)])
})

test('a cluster takes no limit before its gate, and creates no bucket for it', async () => {
  const { protocol } = gates.bucketLimits
  Reflect.set(gates.bucketLimits, 'protocol', protocol + 1)
  onTestFinished(() => void Reflect.set(gates.bucketLimits, 'protocol', protocol))
  const clients = await emptyCluster({ nodes: 2 })
  const { body } = await clients.http.create('page:', { kind: 'strong', maxBytes: 1 })
  expect([body.error.code, await bucketsOf(clients)]).toEqual(['CASKADE_UPGRADE_NEEDED', []])
})

test('a limit needs the permission to write all keys of its bucket', async () => {
  const { redis, http } = await alone(withOwnSecret)
  await redis.last('ACL SETUSER tenant on >a-long-password ~own:* +@all')
  const headers = { authorization: `Basic ${btoa('tenant:a-long-password')}`, 'content-type': 'application/json' }
  const put = async (prefix: string, maxBytes: number) => {
    const body = JSON.stringify({ kind: 'strong', maxBytes })
    return (await fetch(`${http.url}/api/v1/buckets/${prefix}`, { method: 'PUT', headers, body })).status
  }
  expect([await put('own:', 9), await put('own', 9), await put('', 9), await put('own:', 0)]).toEqual([
    200, 403, 403, 200,
  ])
})

test('the limit holds after the node that ran its evictor has died, and indexes follow the evictions', async () => {
  const cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 60_000 } })
  onTestFinished(() => cluster.close())
  const [leader] = cluster.nodes.filter(({ server }) => server.partitions!.node.strong!.status(0)?.leads)
  const clients = await clientsOf(cluster.nodes.find((node) => node !== leader)!.server)
  await clients.run('bucket put page: --kind strong --max-bytes 1700')
  await clients.run('index put by-n n')
  await cluster.kill(leader!.number)
  await clients.redis.all(...names('page:', 0, 300).map((key) => `SET ${key} {"n":10}`), 'SET job {"n":1}')
  await untilCount(clients, 'page:', 100)
  expect(await clients.run('index check by-n')).toBe('Records: 101. Entries: 101.\nThe index matches the records.\n')
})

test('backups keep a limit with the buckets that it spares', async () => {
  const from = await emptyCluster()
  await from.run('bucket put page: --kind strong --max-bytes 10000')
  await from.run('bucket put page:pinned: --kind strong')
  await from.redis.all(...sets('page:pinned:', 0, 200), ...sets('page:', 0, 50))
  await from.http.ask('PUT', '/api/v1/history', '{}')
  const clientOf = async ({ server }: Clients) => {
    const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
    onTestFinished(() => client.close())
    return client
  }
  const target = await temporaryDirectory()
  await backup(await clientOf(from), target, { encryption: false, once: true, jobs: 1 })
  const [server, withOwnLimit] = [await alone(), await alone()]
  await restore(target, await clientOf(server))
  await withOwnLimit.run('bucket put own: --kind strong --max-bytes 1mb')
  expect(await restore(target, await clientOf(withOwnLimit))).toMatchObject({ omitsEviction: true })

  const [ofTarget, ofLocal] = [join(await temporaryDirectory(), 'a'), join(await temporaryDirectory(), 'b')]
  await restore(target, ofTarget)
  const { path } = JSON.parse(await from.run('backup -o json'))
  expect((await caskade(['restore', path, '--data-dir', ofLocal])).code).toBe(0)
  for (const copy of [server, await nodeOn(ofTarget), await nodeOn(ofLocal)]) {
    expect(await bucketsOf(copy)).toEqual(await bucketsOf(from))
    expect(limitsOf(copy)).toEqual([{ prefix: 'page:', maxBytes: 10_000, nested: ['page:pinned:'] }])
    await copy.redis.all(...sets('page:', 50, 300))
    await untilCount(copy, 'page:1', 100)
    expect(await countOf(copy, 'page:pinned:')).toBe(200)
  }
})

test('an export leaves the limits out, and an import refuses only the keys of a limited bucket', async () => {
  const [from, to] = [await alone(), await alone()]
  await from.run('bucket put page: --kind strong --max-bytes 1mb')
  await from.redis.all('SET job 1', 'SET page:1 1')
  const { out, err } = await from.attempt('export -')
  expect(err).toContain('the settings of eviction are left out')
  await to.run('import -', out)
  expect([await to.redis.last('DBSIZE'), await bucketsOf(to), isClustered(to)]).toEqual([':2', [], false])
  await from.run('import -', linesOf([{ key: 'job', value: '2' }]))
  expect((await from.attempt('import -', out)).err).toContain('bucket "page:" has a size limit')
  const source = `--from redis://127.0.0.1:${to.server.resp.port}`
  expect((await from.attempt(`import ${source} --dry-run`)).err).toContain('bucket "page:" has a size limit')
  expect((await from.attempt(`import ${source} --dry-run --follow`)).err).not.toContain('size limit')
})
