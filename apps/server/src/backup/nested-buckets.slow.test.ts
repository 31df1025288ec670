import { execFileSync } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BackupEvent, type BackupOptions, backup, restore, verifyBackup } from '@caskade/backup'
import { restoreKey } from '@caskade/backup/internal'
import { connect } from '@caskade/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startScratchNode } from '../cli/backup/scratch-node.js'
import { caskade } from '../testing/caskade-process.js'
import { type Clients, contentOf, emptyCluster, fill, nestedCluster, nodeOn } from '../testing/nested-buckets.js'
import { temporaryDirectory } from '../testing/test-node.js'
import { ClusterCheckpoint } from './cluster-checkpoint.js'

const encryption = { keys: [Buffer.alloc(32, 7)] }
const pollOptions = { timeout: 60_000, interval: 20 }

async function connectTo({ server }: Clients) {
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  return client
}

const backUp = async (from: Clients, target: string, options: BackupOptions = {}) =>
  backup(await connectTo(from), target, { encryption: false, once: true, jobs: 1, ...options })

const inOslo = async ({ run }: Clients) => run('query by-city Oslo')

test('a local backup of nested buckets is restored, with or without the setting for the default bucket', async () => {
  const from = await nestedCluster({ nodes: 3 })
  const keys = await fill(from, 30)
  await from.run('index put by-city city --prefix lock:user:')
  await from.http.create('', { ttlSeconds: 1000 })
  const expected = await contentOf(from, keys)
  const { path } = JSON.parse(await from.run('backup -o json'))
  async function restored(flags: string[], defaultBucket?: 'multi-master') {
    const dataDir = join(await temporaryDirectory(), 'restored')
    expect((await caskade(['restore', path, '--data-dir', dataDir, ...flags])).code).toBe(0)
    return nodeOn(dataDir, { defaultBucket })
  }
  for (const defaultBucket of [undefined, 'multi-master'] as const) {
    const to = await restored([], defaultBucket)
    expect(await contentOf(to, keys)).toEqual(expected)
    await expect.poll(() => inOslo(to), pollOptions).toContain('lock:user:1')
  }
  const strong = keys.filter((key) => /^lock:(?!cart:)/.test(key))
  expect(await (await restored(['--no-buckets'])).http.keys('')).toEqual(strong)
})

test('a local backup fails if its strong keys could be hidden by its buckets', async () => {
  const { http, redis, attempt } = await nestedCluster()
  const { checkpoint } = ClusterCheckpoint.prototype
  using _ = vi.spyOn(ClusterCheckpoint.prototype, 'checkpoint').mockImplementationOnce(async function (
    this: ClusterCheckpoint,
    ...args
  ) {
    await http.create('queue:', { kind: 'strong' })
    await redis.last('RPUSH queue:1 job')
    return checkpoint.apply(this, args)
  })
  expect((await attempt('backup')).err).toContain('a bucket was created or deleted during the backup')
  expect((await attempt('backup')).code).toBe(0)
})

test('a base of nested buckets survives interruptions, and is restored to every kind of destination', async () => {
  const from = await nestedCluster({ config: { encryption } })
  const keys = await fill(from, 30)
  // Several pages of strong keys, which all have the prefix of the default bucket.
  for (let i = 0; i < 4; i++) keys.push(`lock:long${i}`)
  await from.redis.all(...keys.slice(-4).map((key) => `SET ${key} ${'x'.repeat(300_000)}`))
  await from.run('index put by-city city --prefix lock:user:')
  const expected = await contentOf(from, keys)
  const [target, records] = [await temporaryDirectory(), keys.length + 4]

  const stoppedIn: (string | undefined)[] = []
  for (const bucket of ['', undefined]) {
    const stop = new AbortController()
    const onEvent = (event: BackupEvent) => {
      if (event.type !== 'progress' || event.bucket !== bucket || stop.signal.aborted) return
      stoppedIn.push(event.bucket)
      stop.abort(new Error('stopped'))
    }
    await expect(
      backUp(from, target, { partBytes: 1, progressEveryMs: 0, onEvent, signal: stop.signal }),
    ).rejects.toThrow('stopped')
  }
  expect(stoppedIn).toEqual(['', undefined])
  await backUp(from, target, { partBytes: 1 })
  expect(await readdir(join(target, 'parts'))).toHaveLength(1)
  expect(await readFile(join(target, 'repository.json'), 'utf8')).toContain('"format":3')

  for (const options of [{}, { defaultBucket: 'multi-master' }] as const) {
    const to = await emptyCluster(options)
    // The collector of collections and the eviction look for the marker among the strong keys.
    let isMarked: Promise<boolean> | undefined
    const onProgress = () => {
      isMarked ??= to.server
        .clusterParts!.scans.page({ prefix: Buffer.from(restoreKey) })
        .then(({ entries }) => entries.length === 1)
    }
    expect(await restore(target, await connectTo(to), { onProgress, jobs: 1 })).toMatchObject({ records })
    expect(await isMarked).toBe(true)
    expect(await contentOf(to, keys)).toEqual(expected)
    expect(await to.redis.last(`EXISTS ${restoreKey}`)).toBe(':0')
    expect(await inOslo(to)).toContain('lock:user:1')
  }
  const directory = await temporaryDirectory()
  const whole = await temporaryDirectory()
  expect(await restore(target, whole, { fileEncryption: encryption, jobs: 1 })).toMatchObject({
    records,
    pendingBuckets: ['', 'a:', 'lock:', 'lock:cart:'],
  })
  const node = await nodeOn(whole, { encryption })
  expect(await contentOf(node, keys)).toEqual(expected)
  await expect.poll(() => inOslo(node), pollOptions).toContain('lock:user:1')
  const { err, out } = await caskade(['restore', target, '--data-dir', directory, '--no-buckets', '--jobs', '1'])
  expect(err).toContain('the bucket (default) is left out')
  expect(out).toContain(`${keys.filter((key) => /^lock:(?!cart:)/.test(key)).length + 4} records`)
  const proof = await verifyBackup(target, {
    restore: true,
    workDirectory: await temporaryDirectory(),
    startNode: startScratchNode,
  })
  expect(proof).toMatchObject({ problems: [], restored: { records } })
})

test('a restore refuses a default bucket that the backup lacks, and only nesting locks out earlier releases', async () => {
  const [from, to] = [await emptyCluster(), await emptyCluster({ defaultBucket: 'multi-master' })]
  await from.http.create('a:', { kind: 'strong' })
  await from.http.create('a:b:')
  await from.redis.last('RPUSH queue job')
  const target = await temporaryDirectory()
  await backUp(from, target)
  expect(await readFile(join(target, 'repository.json'), 'utf8')).toContain('"format":2')
  expect(await from.redis.last('CASKADE.BACKUP SETTINGS')).toContain('"prefix":"a:b:"')
  expect(await to.redis.last('CASKADE.BACKUP SETTINGS')).toMatch(/^-ERR CASKADE_UPGRADE_NEEDED .* after 0\.4\.0/)
  await expect(restore(target, await connectTo(to))).rejects.toThrow(/buckets that are not in the backup.*\(default\)/)
  await to.http.drop('')
  expect(await restore(target, await connectTo(to))).toMatchObject({ records: 1 })
})

test('keys of a base come back only if their bucket is the same at the restored moment', async () => {
  const from = await nestedCluster()
  const { http, redis } = from
  await http.create('a:b:')
  const keys = [
    'kept',
    'a:1',
    'a:b:kept',
    'b:1',
    'c:1',
    'lock:kept',
    'lock:cart:1',
    'lock:x:1',
    'b:new',
    'lock:cart:new',
  ]
  await redis.all(...keys.slice(0, -2).map((key) => `SET ${key} old`), 'RPUSH lock:x:list a')
  const target = await temporaryDirectory()
  await backUp(from, target)

  const stop = new AbortController()
  const restorable: Date[] = []
  const onEvent = (event: BackupEvent) => void (event.type === 'restorable' && restorable.push(event.at))
  // At this pace it completes no further base.
  const running = backUp(from, target, {
    once: false,
    bytesPerSecond: 0.001,
    pieceEveryMs: 30,
    onEvent,
    signal: stop.signal,
  })
  onTestFinished(() => stop.abort())
  await redis.all(...['a:1', 'b:1', 'c:1', 'lock:cart:1', 'lock:x:1', 'lock:x:list'].map((key) => `DEL ${key}`))
  const changes = [await http.drop('a:'), await http.drop('lock:cart:'), await http.create('b:', { kind: 'strong' })]
  changes.push(await http.create('c:'), await http.create('lock:x:'))
  expect(changes.map(({ status }) => status)).toEqual([200, 200, 200, 200, 200])
  await redis.all('SET b:new new', 'SET lock:cart:new new')
  const [reports, writtenMs] = [restorable.length, Date.now()]
  await expect.poll(() => restorable.length > reports + 1 && +restorable.at(-1)! > writtenMs, pollOptions).toBe(true)
  stop.abort()
  await running
  expect(await readdir(join(target, 'bases'))).toHaveLength(1)

  const to = await emptyCluster()
  expect(await restore(target, await connectTo(to))).toMatchObject({ records: 5 })
  expect(await contentOf(to, keys)).toEqual(await contentOf(from, keys))
  expect(await to.redis.last('CASKADE.LOAD c:expired x 8 1')).toBe('+OK')
  expect(await to.redis.last('CASKADE.LOAD c:alive x 8 0')).toContain(
    'cannot store collections (hashes, lists, sets, sorted sets or streams)',
  )
})

test('a moment between two records of the settings has the buckets that its strong keys needed', async () => {
  const from = await nestedCluster()
  const { http, redis } = from
  await redis.all('SET a:1 base', 'SET queue:old base')
  const target = await temporaryDirectory()
  await backUp(from, target)
  await redis.last('DEL queue:old')
  const changes = [await http.create('queue:', { kind: 'strong' }), await http.drop('lock:cart:')]
  await redis.all('RPUSH queue:1 job', 'SADD lock:cart:1 tea', 'SELECT 3', 'SET a:2 three', 'SELECT 0')
  const at = new Date(Date.now() + 1)
  await expect.poll(Date.now, pollOptions).toBeGreaterThan(+at)
  await redis.last('DEL a:1')
  changes.push(await http.drop('a:'), await http.create('a:', { kind: 'strong' }))
  await redis.last('SET a:3 later')
  expect(changes.map(({ status }) => status)).toEqual([200, 200, 200, 200])
  await backUp(from, target)

  const to = await emptyCluster()
  await restore(target, await connectTo(to), { at, jobs: 1 })
  expect((await to.http.ask('GET', '/api/v1/buckets')).body.buckets).toMatchObject([
    { prefix: '' },
    { prefix: 'a:', kind: 'multi-master' },
    { prefix: 'lock:' },
    { prefix: 'queue:', kind: 'strong' },
  ])
  expect((await to.http.keys('')).sort()).toEqual(['a:1', 'lock:cart:1', 'queue:1'])
})

test('a base starts again if a bucket is nested during its scan', async () => {
  const from = await emptyCluster({ defaultBucket: 'multi-master' })
  await from.redis.all('SET a 1', 'SET b 2')
  const [target, client] = [await temporaryDirectory(), await connectTo(from)]
  const send = client.rawCommand.bind(client)
  let created: Promise<unknown> | undefined
  vi.spyOn(client, 'rawCommand').mockImplementation(async (args, ...rest) => {
    if (args[0] === 'CASKADE.DUMP') created ??= from.http.create('new:').then(() => from.redis.last('SET new:1 3'))
    await created
    return send(args, ...rest)
  })
  await backup(client, target, { encryption: false, once: true })
  const to = await emptyCluster()
  await restore(target, await connectTo(to))
  expect(await to.redis.last('MGET a b new:1')).toBe('*3 1 2 3')
})

// The first target of format 3, with the buckets of `nestedCluster`. After its base, `queue:old` was deleted, the strong
// bucket `queue:` was created, and `queue:new` and `lock:1` were written. The archive never changes.
const archive = fileURLToPath(new URL('../../../../test/fixtures/nested-buckets-target.tar.gz', import.meta.url))

test('a stored target of format 3 is restored', async () => {
  const [cwd, to] = [await temporaryDirectory(), await emptyCluster()]
  execFileSync('tar', ['-xzf', archive], { cwd })
  const target = join(cwd, 'target')
  expect(await readFile(join(target, 'repository.json'), 'utf8')).toContain('"format":3')
  await restore(target, await connectTo(to), { jobs: 1 })
  expect((await to.http.ask('GET', '/api/v1/buckets')).body.buckets).toMatchObject([
    { prefix: '', kind: 'multi-master' },
    { prefix: 'a:', r: 1, w: 1 },
    { prefix: 'lock:', kind: 'strong' },
    { prefix: 'lock:cart:', rule: 'siblings' },
    { prefix: 'queue:', kind: 'strong' },
  ])
  expect((await to.http.get('lock:cart:1')).body.siblings).toMatchObject([{ value: 'tea' }, { value: 'milk' }])
  expect(
    await to.redis.all(
      'DBSIZE',
      'MGET kept z a:1',
      'MGET lock:1 lock:z',
      'LRANGE queue:new 0 -1',
      'SELECT 3',
      'GET kept',
    ),
  ).toEqual([':7', '*3 base base base', '*2 piece base', '*1 job', '+OK', 'three'])
})
