import { cpSync, renameSync, rmSync } from 'node:fs'
import { backup, listBackup, verifyBackup } from '@caskade/backup'
import { RespClient } from '@caskade/loadgen/testing'
import type { TestCluster } from '@caskade/server/testing'
import { type Database, open } from 'caskade'
import { expect, test } from 'vitest'
import { newestCursor } from '../support/change-stream.js'
import { Runner, restoredKeys, restoreKey, scratch, writeKey } from './runner.js'
import { clusterOf } from './served.js'

/* Only strong buckets: these faults concern the history, which multi-master buckets do not have. */

function putBack(directory: string): void {
  rmSync(directory, { recursive: true })
  renameSync(`${directory}-copy`, directory)
}
const copy = (directory: string) => cpSync(directory, `${directory}-copy`, { recursive: true })

async function whileStopped(cluster: TestCluster, work: (directory: string) => void): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => cluster.stop(node)))
  for (const { number } of cluster.nodes) work(`${cluster.directory}/node-${number}`)
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)))
  await cluster.ready()
}

async function firstChange(db: Database, since: string) {
  for await (const change of db.watch({ since })) if (change.type !== 'progress') return change
  return expect.fail('the stream has ended')
}

/** The type of the first change that each kind of reader gets. */
async function firstTypes(cluster: TestCluster, db: Database, since: string): Promise<unknown[]> {
  const redis = await RespClient.connect(cluster.nodes.at(-1)!.port)
  const lines = (await fetch(`${cluster.url}/api/v1/changes?since=${since}`)).body!.getReader()
  const texts = [
    await redis.call('XREAD', 'BLOCK', '0', 'STREAMS', '__changes__:', since),
    await redis.call('XRANGE', '__changes__:', since, '+'),
    await redis.call('XRANGE', '__changes__:', `(${since}`, '+'),
    Buffer.from((await lines.read()).value!).toString(),
  ]
  redis.close()
  await lines.cancel()
  return [(await firstChange(db, since)).type, ...texts.map((text) => /put|del|reset/.exec(text)?.[0])]
}

test.each([1, 3])(
  'readers and a runner notice that %i nodes are put back, and not that they restart',
  async (nodes) => {
    const target = scratch()('target')
    const { cluster, db } = await clusterOf(nodes)
    await db.put('kept', 1)
    const runner = new Runner(db, target, { pieceEveryMs: 100 })
    await runner.reach(1)
    const shared = await newestCursor(cluster.node(1).server.http.port)
    await whileStopped(cluster, copy)
    await db.batch([
      { type: 'put', key: 'undone', value: 1 },
      { type: 'del', key: 'kept' },
    ])
    const abandoned = new Date(Date.now() + 1)
    await runner.reach(abandoned.getTime())
    const lost = [(await firstChange(db, shared)).cursor, await newestCursor(cluster.node(1).server.http.port)]
    expect([runner.count('gap'), runner.count('base')]).toEqual([0, 1])

    await whileStopped(cluster, putBack)
    await db.put('new', 1)
    await runner.reach(Date.now() + 1)
    await runner.stop()
    expect(await firstTypes(cluster, db, shared)).toEqual(Array(5).fill('put'))
    for (const cursor of lost) expect(await firstTypes(cluster, db, cursor)).toEqual(Array(5).fill('reset'))
    expect((await listBackup(target)).spans).toHaveLength(2)
    expect((await restoredKeys(target)).keys).toEqual(['kept', 'new'])
    expect((await restoredKeys(target, { at: abandoned })).keys).toEqual(['undone'])
    expect((await verifyBackup(target, { key: restoreKey, restore: true })).problems).toEqual([])
  },
)

test('the runner of a clone gives way to that of its original', async () => {
  const inside = scratch()
  {
    await using first = await open(inside('data'))
    await first.put('shared', 1)
    await backup(first, inside('target'), { key: writeKey, once: true })
  }
  copy(inside('data'))
  await using original = await open(inside('data'))
  await using clone = await open(inside('data-copy'))
  await Promise.all([original.put('original', 1), clone.put('clone', 1)])
  const runner = new Runner(original, inside('target'))
  await runner.reach(Date.now() + 1)
  const other = new Runner(clone, inside('target'))
  await other.until('failure')
  expect(other.events.find((event) => event.type === 'failure')!.error.message).toMatch('a clone of this database')
  await runner.reach(Date.now() + 1)
  await Promise.all([runner.stop(), other.stop()])
  expect(runner.count('gap') + runner.count('failure')).toBe(0)
  expect((await restoredKeys(inside('target'))).keys).toEqual(['original', 'shared'])
})

test('a base that was begun in another past is not continued', async () => {
  const inside = scratch()
  const time = { nowMs: Date.now() - 60_000 }
  const options = { key: writeKey, once: true, partBytes: 1, progressEveryMs: 0 }
  {
    await using db = await open(inside('data'), { clock: () => time.nowMs })
    await db.history(true)
    for (let i = 0; i < 5; i++) await db.put(`long:${i}`, 'x'.repeat(1 << 20))
  }
  copy(inside('data'))
  {
    // The clock stands still, so no piece is written.
    await using db = await open(inside('data'), { clock: () => time.nowMs })
    await db.put('a mistake', 1)
    const stop = new AbortController()
    const stopped = backup(db, inside('target'), {
      ...options,
      signal: stop.signal,
      onEvent: (event) => event.type === 'progress' && event.records > 3 && stop.abort(new Error('stopped')),
    })
    await expect(stopped).rejects.toThrow('stopped')
  }
  putBack(inside('data'))
  await using db = await open(inside('data'))
  await backup(db, inside('target'), options)
  expect((await restoredKeys(inside('target'))).keys).toEqual(await db.keys().toArray())
})
