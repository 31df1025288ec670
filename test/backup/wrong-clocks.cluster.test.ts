import { backup, listBackup } from '@caskade/backup'
import { RespClient } from '@caskade/loadgen/testing'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { Runner, restoredKeys, scratch, writeKey } from './runner.js'
import { caskade, clusterOf } from './served.js'

/* Only strong buckets: multi-master keys come from the base, whatever the clocks say of the recovery point. */

const pollOptions = { timeout: 60_000 }
const hourMs = 3_600_000
const keys = Array.from({ length: 50 }, (_, i) => `order:${i + 10}`)

test('after two clocks of three were ahead, later moments are not offered, and status says why', async () => {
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
  aheadMs = 0
  const at = new Date()
  await runner.until('unsure')
  const refusal = () => restoredKeys(inside('target'), { at }).catch((error) => error.message)
  await expect.poll(refusal, pollOptions).toMatch('may lack earlier writes')
  await expect
    .poll(async () => (await caskade('status', '--url', cluster.url)).text, pollOptions)
    .toMatch(/problem: .*ahead of the clock/)
  await runner.stop()
  expect(runner.restorableMs).toBeLessThan(at.getTime())
  const restored = await restoredKeys(inside('target'), { at, inexact: true })
  expect(restored).toMatchObject({ inexactUpTo: at, keys: expect.arrayContaining(['before']) })
  expect(restored.at < at && restored.keys.length <= keys.length).toBe(true)
  expect((await caskade('backup', 'by-hand', '--url', cluster.url)).text).toMatch('because a wrong clock')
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

test('while the time of a store stands still, its newest writes can be restored', async () => {
  const target = scratch()('target')
  let aheadMs = 0
  await using db = await open(':memory:', { clock: () => Date.now() + aheadMs })
  await backup(db, target, { key: writeKey, once: true })
  aheadMs = hourMs
  await db.put('ahead', 1)
  aheadMs = 0
  await db.put('later', 1)
  const runner = new Runner(db, target)
  await runner.until('unsure')
  await runner.stop()
  expect(await restoredKeys(target)).toMatchObject({ keys: ['ahead', 'later'], inexactUpTo: expect.any(Date) })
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
  await runner.until('unsure')
  await runner.stop()
  await expect(restoredKeys(target, { at })).rejects.toThrow('may lack earlier writes')
})
