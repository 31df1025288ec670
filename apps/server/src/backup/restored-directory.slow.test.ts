import { existsSync } from 'node:fs'
import { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { backup, listBackup, newKeys, type RestoreOptions, restore, verifyBackup } from '@caskade/backup'
import { connect } from '@caskade/client'
import { expect, onTestFinished, test } from 'vitest'
import { startScratchNode } from '../cli/backup/scratch-node.js'
import { caskade } from '../testing/caskade-process.js'
import { type Clients, emptyCluster, linesOf, nodeOn } from '../testing/nested-buckets.js'
import { temporaryDirectory } from '../testing/test-node.js'

/* Tests restores of buckets to a directory, and what restores and `backup list` report. */

const pollOptions = { timeout: 60_000, interval: 20 }
const encryption = { keys: [Buffer.alloc(32, 7)] }

async function connectTo({ server }: Clients) {
  const client = await connect(`caskade://127.0.0.1:${server.resp.port}`)
  onTestFinished(() => client.close())
  return client
}

async function backUp(from: Clients, key?: string): Promise<string> {
  const target = await temporaryDirectory()
  await backup(await connectTo(from), target, { key, encryption: key !== undefined, once: true, jobs: 1 })
  return target
}

const localBackup = async ({ run }: Clients): Promise<string> => JSON.parse(await run('backup -o json')).path

test('an interrupted restore of buckets leaves nothing that opens or is readable, and resumes', async () => {
  const from = await emptyCluster({ defaultBucket: 'multi-master' })
  const value = 'classified'.padEnd(200_000, '.')
  // More than one write of the restore takes.
  const keys = Array.from({ length: 200 }, (_, i) => `key:${i}`)
  await from.run('import -', linesOf(keys.map((key) => ({ key, value }))))
  const [target, directory] = [await backUp(from), await temporaryDirectory()]
  const options = { fileEncryption: encryption, jobs: 1 }
  async function interrupt(more: RestoreOptions = {}, into = directory): Promise<void> {
    const stop = new AbortController()
    const onProgress: RestoreOptions['onProgress'] = ({ fraction }) => fraction && stop.abort(new Error('stopped'))
    await expect(restore(target, into, { ...options, ...more, onProgress, signal: stop.signal })).rejects.toThrow(
      'stopped',
    )
    await expect(nodeOn(into, { encryption })).rejects.toThrow('unfinished')
  }
  await interrupt()
  const planPath = join(directory, 'restoring/plan.json')
  const firstPlan = await readFile(planPath, 'utf8')
  expect(JSON.parse(firstPlan).records).toBeLessThan(keys.length)
  await expect(restore(target, directory, { ...options, buckets: false })).rejects.toThrow('begun without --no-buckets')
  await interrupt()
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true }))
    if (entry.isFile()) expect((await readFile(join(entry.parentPath, entry.name))).includes('classified')).toBe(false)
  // The leftovers of crashes: before the progress was saved, and within each kind of file.
  await writeFile(planPath, firstPlan)
  for (const name of ['buckets/next', 'store/BUCKETS']) await writeFile(join(directory, 'restoring', name), 'torn')

  expect(await restore(target, directory, options)).toMatchObject({ records: keys.length })
  const { redis } = await nodeOn(directory, { encryption })
  for (const key of keys) expect((await redis.last(`GET ${key}`)) === value, key).toBe(true)
  expect(['BUCKETS', 'restoring'].filter((name) => existsSync(join(directory, name)))).toEqual([])

  const other = await temporaryDirectory()
  await interrupt({ buckets: false }, other)
  await expect(restore(target, other, options)).rejects.toThrow('begun with --no-buckets')
})

test('a directory from five nodes is opened by one, which others then join', async () => {
  const from = await emptyCluster({ nodes: 5, replicas: 5, defaultBucket: 'multi-master' })
  await from.redis.all('SET a 1', 'SET b 2')
  const directory = await temporaryDirectory()
  const { out } = await caskade(['restore', await backUp(from), '--data-dir', directory, '--jobs', '1'])
  expect(out).toMatch(/^A node loads the buckets .* without --join.*: 2 records\n$/s)
  const first = await nodeOn(directory)
  expect(await first.redis.last('MGET a b')).toBe('*2 1 2')
  const seeds = [`127.0.0.1:${first.server.peers!.port}`]
  for (let i = 0; i < 2; i++) {
    const { redis } = await nodeOn(await temporaryDirectory(), { join: seeds })
    await expect.poll(() => redis.last('MGET a b'), pollOptions).toBe('*2 1 2')
  }
})

test('every restore counts the keys that have expired since, and a node opens the rest', async () => {
  const from = await emptyCluster()
  await from.http.create('m:', { rule: 'siblings' })
  await from.http.create('s:', { kind: 'strong', ttlSeconds: 1000 })
  const [target, expiresAt] = [await temporaryDirectory(), Date.now() + 8000]
  const brief = { value: 'tea', expiresAt }
  await from.run(
    'import -',
    linesOf([
      ...['kept', 'm:kept'].map((key) => ({ key, value: 'paid' })),
      ...['brief', 's:brief', 'm:brief'].map((key) => ({ key, ...brief })),
      { key: 'list', type: 'list', members: Array.from({ length: 2000 }, (_, i) => `job ${i}`), expiresAt },
    ]),
  )
  await backup(await connectTo(from), target, { encryption: false, once: true, jobs: 1 })
  const local = await localBackup(from)
  await expect.poll(Date.now, pollOptions).toBeGreaterThan(expiresAt)

  const server = await emptyCluster()
  expect(await restore(target, await connectTo(server), { jobs: 1 })).toMatchObject({ records: 6, expiredRecords: 4 })
  expect(await server.redis.last('DBSIZE')).toBe(':2')
  for (const source of [target, local]) {
    const restoreTo = async (directory: string, ...flags: string[]) =>
      (await caskade(['restore', source, '--data-dir', directory, '--jobs', '1', ...flags])).out
    const directory = await temporaryDirectory()
    expect(await restoreTo(directory)).toContain('\n4 records have expired since\n')
    expect(await (await nodeOn(directory)).http.keys('')).toEqual(['kept', 'm:kept'])
    const json = await restoreTo(await temporaryDirectory(), '--no-buckets', '-o', 'json')
    expect(JSON.parse(json)).toMatchObject({ expiredRecords: 3 })
    const whole = await restoreTo(await temporaryDirectory(), '-o', 'json')
    expect(JSON.parse(whole).records - JSON.parse(json).records).toBe(2)
  }
})

test('--no-buckets fails if it leaves out every record, but not if there are none', async () => {
  const from = await emptyCluster({ defaultBucket: 'multi-master' })
  const attempt = (source: string, directory: string, ...flags: string[]) =>
    caskade(['restore', source, '--data-dir', directory, '--jobs', '1', ...flags])
  for (const source of [await backUp(from), await localBackup(from)])
    expect((await attempt(source, await temporaryDirectory(), '--no-buckets')).code).toBe(0)
  await from.redis.last('SET order paid')
  const target = await backUp(from)
  for (const source of [target, await localBackup(from)]) {
    const directory = await temporaryDirectory()
    expect(await attempt(source, directory, '--no-buckets')).toMatchObject({
      code: 1,
      err: expect.stringMatching(/nothing was restored.*restore without --no-buckets/),
    })
    expect(await readdir(directory)).toEqual([])
    expect((await attempt(source, directory)).code).toBe(0)
  }
  const options = { restore: true, workDirectory: await temporaryDirectory(), startNode: startScratchNode }
  expect(await verifyBackup(target, options)).toMatchObject({ problems: [], restored: { records: 1 } })
})

test('"backup list" and "status" mention multi-master keys only if there can be any', async () => {
  const [from, { writeKey }] = [await emptyCluster(), newKeys()]
  async function mentions(): Promise<boolean[]> {
    const list = await caskade(['backup', 'list', await backUp(from, writeKey)])
    return [list.out, await from.run('status')].map((text) => text.includes('multi-master keys'))
  }
  expect(await mentions()).toEqual([false, false])
  await from.run('index put by-city city --prefix user:')
  await from.http.create('s:', { kind: 'strong' })
  expect(await mentions()).toEqual([false, false])
  expect((await from.http.create('m:')).status).toBe(200)
  expect(await mentions()).toEqual([true, true])
  // Release 0.4.0 has multi-master keys only in its bases.
  const target = await backUp(from, writeKey)
  await rm(join(target, 'multi-master'), { recursive: true })
  expect((await listBackup(target)).multiMasterAt).toBeInstanceOf(Date)
})
