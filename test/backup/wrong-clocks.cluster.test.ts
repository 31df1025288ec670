import { backup, listBackup, restore, verifyBackup } from '@caskade/backup'
import { RespClient } from '@caskade/loadgen/testing'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { Runner, restoredKeys, restoreKey, scratch, writeKey } from './runner.js'
import { caskade, clusterOf } from './served.js'

/* Only strong buckets: multi-master keys come from the base, whatever the clocks say of the recovery point. */

const pollOptions = { timeout: 60_000 }
const hourMs = 3_600_000
const keys = Array.from({ length: 50 }, (_, i) => `order:${i + 10}`)

test('after two clocks of three were ahead, backups go on, with times by the corrected clock', async () => {
  const inside = scratch()
  let aheadMs = 0
  const { cluster, db } = await clusterOf(3, (node) => ({
    clock: () => Date.now() + (node >= 2 ? aheadMs : 0),
    backupDir: inside(`backups-${node}`),
  }))
  await db.put('before', 1)
  const runner = new Runner(db, inside('target'), { pieceEveryMs: 100 })
  await runner.reach(1)
  aheadMs = hourMs
  await Promise.all(keys.map((key) => db.put(key, 1)))
  const during = new Date()
  aheadMs = 0
  const offsets = () => [...new Set(cluster.nodes.map(({ server }) => server.store.clock.offsetMs))]
  await expect.poll(offsets, pollOptions).toEqual([expect.toSatisfy((ms: number) => ms > 0)])
  await db.put('session', 1, { ttl: hourMs / 2 })
  const { expiresAt } = (await db.getEntry('session'))!
  expect(Math.abs(expiresAt! - Date.now() - hourMs / 2)).toBeLessThan(60_000)
  await runner.reach(Date.now())
  await runner.until('restorable', runner.count('restorable') + 3)
  await runner.stop()
  const at = new Date(runner.restorableMs)
  expect(at <= new Date() && (await listBackup(inside('target'))).spans.at(-1)!.to <= new Date()).toBe(true)
  await expect(restoredKeys(inside('target'), { at: during })).rejects.toThrow('may lack earlier writes')

  const { db: other } = await clusterOf(1)
  for (const to of [inside('restored'), other])
    expect(await restore(inside('target'), to, { key: restoreKey, at })).toMatchObject({
      at,
      occurrence: 'later',
      records: 52,
    })
  expect((await other.getEntry('session'))!.expiresAt).toBe(expiresAt)
  expect((await caskade('backup', 'by-hand', '--url', cluster.url)).code).toBe(0)
  for (const directory of ['restored', 'backups-1/by-hand']) {
    await using copy = await open(inside(directory))
    expect((await copy.getEntry('session'))!.expiresAt, directory).toBe(expiresAt)
  }
})

test.each([1, 3])('%i nodes tell a runner of a clock that was ahead while it was away', async (nodes) => {
  const target = scratch()('target')
  let aheadMs = 0
  // All begin in the past, so that the runner's own clock shows nothing.
  const now = () => Date.now() - 3 * hourMs
  const { cluster, db } = await clusterOf(nodes, (node) => ({ clock: () => now() + (node <= 2 ? aheadMs : 0) }))
  await backup(db, target, { key: writeKey, once: true })
  aheadMs = hourMs
  await Promise.all(keys.map((key) => db.put(key, 1)))
  aheadMs = 0
  const at = new Date(now() + 1)
  const redis = await RespClient.connect(cluster.port)
  await expect.poll(() => redis.call('CASKADE.BACKUP', 'SETTINGS'), pollOptions).toMatch('"ahead"')
  redis.close()
  cluster.advance(2 * hourMs)
  const runner = new Runner(db, target, { pieceEveryMs: 100 })
  await runner.reach(now() + 2 * hourMs)
  await runner.stop()
  await expect(restoredKeys(target, { at })).rejects.toThrow('may lack earlier writes')
  const restored = await restoredKeys(target)
  expect([restored.keys, restored.inexactUpTo]).toEqual([keys, undefined])
})

test('a node whose clock stays ahead is backed up, and the restore names the moment that it is sure of', async () => {
  const target = scratch()('target')
  const { db } = await clusterOf(1, () => ({ clock: () => Date.now() + hourMs }))
  await db.put('a', 1)
  await backup(db, target, { key: writeKey, once: true })
  const { at, inexactUpTo, keys } = await restoredKeys(target)
  expect([at <= new Date(), inexactUpTo! > new Date(), keys]).toEqual([true, true, ['a']])
  expect((await listBackup(target)).spans).toEqual([])
})

test('after its clock was ahead, a store is backed up and watched by the corrected clock', async () => {
  const target = scratch()('target')
  let aheadMs = 0
  await using db = await open(':memory:', { clock: () => Date.now() + aheadMs })
  await backup(db, target, { key: writeKey, once: true })
  aheadMs = hourMs
  await db.put('ahead', 1)
  aheadMs = 0
  await db.put('first', 1)
  const runner = new Runner(db, target)
  await runner.reach(Date.now() + 1)
  const since = new Date()
  await db.put('later', 1, { ttl: 600_000 })
  const { expiresAt } = (await db.getEntry('later'))!
  expect(Math.abs(expiresAt! - since.getTime() - 600_000)).toBeLessThan(60_000)
  expect(await Array.fromAsync(db.scan({ prefix: 'later' }))).toMatchObject([{ expiresAt }])
  for await (const change of db.watch({ since })) {
    if (change.type === 'progress') continue
    expect(change).toMatchObject({ key: 'later', expiresAt })
    break
  }
  await runner.reach(Date.now())
  await runner.stop()
  const { keys, inexactUpTo, at } = await restoredKeys(target)
  expect([keys, inexactUpTo, at <= new Date()]).toEqual([['ahead', 'first', 'later'], undefined, true])
  expect((await verifyBackup(target, { key: restoreKey, restore: true })).problems).toEqual([])
})

test('after all clocks of a cluster were ahead, the moments since their jump are not offered', async () => {
  const target = scratch()('target')
  let shiftMs = -3 * hourMs
  const { cluster, db } = await clusterOf(3, () => ({ clock: () => Date.now() + shiftMs }))
  await backup(db, target, { key: writeKey, once: true })
  shiftMs += hourMs
  await db.put('ahead', 1)
  const at = new Date(Date.now() + shiftMs - hourMs + 1)
  await Promise.all(cluster.nodes.map((node) => cluster.stop(node)))
  // Ten minutes have passed.
  shiftMs -= hourMs - 600_000
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  const runner = new Runner(db, target, { pieceEveryMs: 100 })
  await runner.reach(Date.now() + shiftMs)
  await runner.stop()
  await expect(restoredKeys(target, { at })).rejects.toThrow('may lack earlier writes')
})
