import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { backup, listBackup, newKeys, pruneBackup, restore, verifyBackup } from '@caskade/backup'
import { openStore, valueTag } from '@caskade/engine'
import { rounds, SeededRandom } from '@caskade/engine/testing'
import { RespClient } from '@caskade/loadgen/testing'
import { createTestCluster } from '@caskade/server/testing'
import { type EmbeddedDatabase, open } from 'caskade'
import { expect, onTestFinished, test } from 'vitest'
import { Runner, restoredKeys, restoreKey, scratch, writeKey } from './runner.js'

/* Only strong keys: an embedded store has no buckets. */

const key = restoreKey
const hasCode = (code: string) => expect.objectContaining({ code })

/** Its clock moves only when the test says so. */
async function database(path: string) {
  const clock = { nowMs: Date.now() - 600_000, tick: () => void clock.nowMs++ }
  const db = await open(path, { clock: () => clock.nowMs })
  onTestFinished(() => db.close())
  return { db, clock }
}

async function contentOf(db: EmbeddedDatabase): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {}
  for await (const { key, value, expiresAt } of db.scan()) found[key] = [value, expiresAt]
  return found
}

async function contentIn(directory: string): Promise<Record<string, unknown>> {
  await using db = await open(directory)
  return await contentOf(db)
}

/** Records for several parts. */
async function fill(db: EmbeddedDatabase, count = 40): Promise<void> {
  for (let i = 0; i < count; i++) await db.put(`k${i % 10}:${i}`, `a known value ${i}`.padEnd(80_000))
}

async function backUpOnce({ db, clock }: Awaited<ReturnType<typeof database>>, target: string, options = {}) {
  const ticking = setInterval(clock.tick, 5)
  await backup(db, target, { key: writeKey, once: true, partBytes: 1, ...options }).finally(() =>
    clearInterval(ticking),
  )
}

const objectsIn = (target: string) =>
  readdirSync(target, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name).slice(target.length + 1))

test.each(Array.from({ length: rounds(5, 1) }, (_, i) => i + 1))(
  'a restore has all writes up to its moment and none after, with runners that stop and overlap, seed %i',
  async (seed) => {
    const inside = scratch()
    const random = new SeededRandom(seed)
    const { db, clock } = await database(inside('data'))
    await fill(db)
    const start = () => new Runner(db, inside('target'), { baseEveryMs: 40, bytesPerSecond: 0 })
    const runners = [start()]
    await runners[0]!.reach(1, clock.tick)
    const states = new Map<number, Record<string, unknown>>()
    const anyKey = () => `k${random.below(12)}:${random.below(40)}`
    for (let step = 0; step < 150; step++) {
      clock.tick()
      const dice = random.below(100)
      if (dice < 50) await db.put(anyKey(), step, dice < 10 ? { ttl: 3_600_000 + step } : {})
      else if (dice < 60) await db.put(anyKey(), `${step}`.padEnd(200_000))
      else if (dice < 75) await db.del(anyKey())
      else if (dice < 92)
        await db.batch([anyKey(), anyKey()].map((each) => ({ type: 'put', key: each, value: { step } })))
      else if (dice < 99) await db.clear({ gte: anyKey(), lt: anyKey() })
      else await db.clear()
      states.set(clock.nowMs, await contentOf(db))
      if (random.chance(0.05) && runners.length < 2) runners.push(start())
      if (random.chance(0.03) && runners.length > 0) await runners.shift()!.stop()
      if (random.chance(0.3)) await sleep(5)
    }
    // On a busy machine the runners may not have completed a second base.
    await backUpOnce({ db, clock }, inside('target'))
    runners.push(start())
    await runners.at(-1)!.reach(clock.nowMs + 2, clock.tick)
    for (const runner of runners) await runner.stop()
    const { spans, bases } = await listBackup(inside('target'))
    expect(spans).toHaveLength(1)
    expect(bases.length).toBeGreaterThan(1)

    const moments = [...states.keys()]
    const check = async (ms: number) => {
      await restore(inside('target'), inside('restored'), { key, at: new Date(ms) })
      const step = moments.findLastIndex((each) => each <= ms)
      expect(await contentIn(inside('restored')), `step ${step}`).toEqual(states.get(moments[step]!))
      rmSync(inside('restored'), { recursive: true })
    }
    for (let i = 0; i < rounds(10, 6); i++) await check(random.pick(moments))
    const proof = await verifyBackup(inside('target'), { key, restore: true })
    expect(proof).toMatchObject({ problems: [], restored: { bases: 2 } })
    expect((await listBackup(inside('target'))).provenAt).toBeInstanceOf(Date)

    const oldestMs = Math.max(moments[100]!, bases[1]!.getTime() + 1)
    const keepMs = spans[0]!.to.getTime() - oldestMs
    expect((await pruneBackup(inside('target'), { keepMs })).objects).toBeGreaterThan(0)
    await check(oldestMs)
    expect((await verifyBackup(inside('target'), { key })).problems).toEqual([])
  },
)

test('a missing, cut, changed or swapped object is named, and no directory opens with wrong records', async () => {
  const inside = scratch()
  const { db, clock } = await database(inside('data'))
  await fill(db, 20)
  const runner = new Runner(db, inside('whole'))
  for (let i = 0; i < 3; i++) {
    await runner.reach(clock.nowMs, clock.tick)
    await db.put('count', i)
  }
  await runner.reach(clock.nowMs, clock.tick)
  await runner.stop()
  const names = objectsIn(inside('whole')).sort()
  expect(names.filter((name) => readFileSync(inside(`whole/${name}`)).includes('a known value'))).toEqual([])
  const of = (folder: string) => names.filter((name) => name.startsWith(folder))
  const harms: Record<string, (path: string) => void> = {
    missing: (path) => rmSync(path),
    cut: (path) => writeFileSync(path, readFileSync(path).subarray(0, -1)),
    changed: (path) =>
      writeFileSync(
        path,
        readFileSync(path).map((byte, i) => (i === 45 ? ~byte : byte)),
      ),
    swapped: (path) => cpSync(inside(`whole/${of(path.includes('/parts/') ? 'parts' : 'changes')[0]}`), path),
  }
  for (const name of [
    of('parts').findLast((each) => !each.endsWith('.progress'))!,
    of('changes').at(-2)!,
    of('bases')[0]!,
  ])
    for (const [kind, harm] of Object.entries(harms)) {
      cpSync(inside('whole'), inside('target'), { recursive: true })
      harm(inside(`target/${name}`))
      const named = kind === 'missing' && name.startsWith('bases') ? 'base' : name
      expect((await verifyBackup(inside('target'), { key })).problems.join(), kind).toContain(named)
      await expect(restore(inside('target'), inside('restored'), { key }), kind).rejects.toThrow(named)
      if (existsSync(inside('restored'))) await expect(open(inside('restored'))).rejects.toThrow()
      rmSync(inside('restored'), { recursive: true, force: true })
    }
})

test('a wrong key, another database, a moment that is not covered and a directory with files are refused', async () => {
  const inside = scratch()
  const [target, to] = [inside('target'), inside('restored')]
  const first = await database(inside('data'))
  await expect(restore(target, to, { key })).rejects.toEqual(hasCode('CASKADE_BAD_TARGET'))
  await expect(backup(first.db, target, { once: true })).rejects.toThrow('pass key')
  await backUpOnce(first, target)
  const other = newKeys()
  for (const wrong of [other.restoreKey, writeKey, undefined])
    await expect(restore(target, to, { key: wrong })).rejects.toEqual(hasCode('CASKADE_WRONG_KEY'))
  for (const options of [{ key: other.writeKey }, { key: undefined, encryption: false }])
    await expect(backUpOnce(first, target, options)).rejects.toEqual(hasCode('CASKADE_WRONG_KEY'))
  const second = await database(inside('other'))
  await expect(backUpOnce(second, target)).rejects.toThrow('of another database')
  expect(await second.db.history()).toEqual({ isOn: false })
  for (const at of [new Date(2021, 0), new Date(2080, 0)])
    await expect(restore(target, to, { key, at })).rejects.toEqual(hasCode('CASKADE_NO_SUCH_MOMENT'))
  await expect(restore(target, inside('data'), { key })).rejects.toEqual(hasCode('CASKADE_BAD_DESTINATION'))
  expect(existsSync(to)).toBe(false)
  expect((await restore(target, to, { key })).records).toBe(0)
  await first.db.close()
  await using readOnly = await open(inside('data'), { readOnly: true })
  await expect(backup(readOnly, target, { key, once: true })).rejects.toEqual(hasCode('CASKADE_READ_ONLY'))
})

test('writes that went past the history cause a gap and a new base', async () => {
  const inside = scratch()
  const store = await openStore(inside('data'))
  onTestFinished(() => store.close())
  const runner = new Runner({ rawStore: store, close: () => store.close() } as never, inside('target'))
  await runner.reach(1)
  await store.ingest([{ key: Buffer.from('ingested'), value: Buffer.from('x') }])
  await expect.poll(() => runner.count('base'), { timeout: 60_000 }).toBe(2)
  await runner.stop()
  expect(runner.count('gap')).toBeGreaterThan(0)
  expect((await listBackup(inside('target'))).spans).toHaveLength(2)
  expect((await verifyBackup(inside('target'), { key })).problems).toEqual([])
  await restore(inside('target'), inside('restored'), { key })
  expect(Object.keys(await contentIn(inside('restored')))).toEqual(['ingested'])
})

test('a base and a restore that were stopped go on where they were', async () => {
  const inside = scratch()
  const source = await database(inside('data'))
  await fill(source.db, 600)
  const stopAfter = (count: number) => {
    const stop = new AbortController()
    const seen = (records: number) => void (records >= count && stop.abort(new Error('stopped')))
    return { signal: stop.signal, onEvent: (event: object) => seen((event as { records?: number }).records ?? 0), seen }
  }
  const options = { progressEveryMs: 0, bytesPerSecond: 0, partBytes: 4 << 20 }
  // The clock stands still, so the first run stops before it has written any piece of the history.
  const first = backup(source.db, inside('target'), { key: writeKey, once: true, ...options, ...stopAfter(300) })
  await expect(first).rejects.toThrow('stopped')
  source.clock.tick()
  await source.db.put('k0:0', 'changed meanwhile')
  const listed: number[] = []
  const onEvent = (event: { type: string; records: number }) => event.type === 'progress' && listed.push(event.records)
  await backUpOnce(source, inside('target'), { ...options, onEvent })
  expect(listed[0]).toBeGreaterThan(200)

  const { signal, seen } = stopAfter(1)
  const stopped = restore(inside('target'), inside('restored'), {
    key,
    signal,
    onProgress: ({ records }) => seen(records),
  })
  await expect(stopped).rejects.toThrow('stopped')
  await expect(open(inside('restored'))).rejects.toThrow()
  await expect(restore(inside('target'), inside('restored'), { key, at: new Date() })).rejects.toThrow(
    'differs from the requested moment',
  )
  // The first part is not read again.
  rmSync(inside(`target/${objectsIn(inside('target')).find((name) => name.includes('/00000000-'))}`))
  expect((await restore(inside('target'), inside('restored'), { key })).records).toBe(600)
  expect(await contentIn(inside('restored'))).toEqual(await contentOf(source.db))
})

test.each(['', 'repository.json', 'bases/', 'parts/', 'changes/', 'the last part'])(
  'a runner notices that its target has lost "%s", and makes it restorable again',
  async (lost) => {
    const inside = scratch()
    const { db, clock } = await database(inside('data'))
    await fill(db, 30)
    const runner = new Runner(db, inside('target'), { progressEveryMs: 0 })
    await runner.reach(1, clock.tick)
    const names = objectsIn(inside('target')).sort()
    const lastPart = names.findLast((name) => name.startsWith('parts/') && !name.endsWith('.progress'))
    for (const name of names)
      if (lost === 'the last part' ? name === lastPart : name.startsWith(lost))
        rmSync(inside(`target/${name}`), { force: true })
    await runner.until('failure')
    await db.put('later', 1)
    await runner.reach(clock.nowMs + 1, clock.tick)
    await runner.stop()
    expect((await restoredKeys(inside('target'))).keys).toEqual(await db.keys().toArray())
    for (const at of (await listBackup(inside('target'))).bases) await restoredKeys(inside('target'), { at })
    expect(JSON.parse(readFileSync(inside('target/repository.json'), 'utf8')).format).toBe(2)
  },
)

test('a proof finds a collection that lacks a page', async () => {
  const inside = scratch()
  await using node = await createTestCluster()
  const redis = await RespClient.connect(node.port)
  await redis.call('SADD', 'members', ...Array.from({ length: 2000 }, (_, i) => `member ${i}`))
  redis.close()
  await node.stop()
  await using store = await openStore(`${node.directory}/node-1`)
  store.deleteSync(Array.from(store.scan()).find(({ tag }) => tag === valueTag.page)!.key)
  await backup({ rawStore: store } as never, inside('target'), { key, once: true })
  const { problems } = await verifyBackup(inside('target'), { key, restore: true })
  expect(problems).toEqual([expect.stringContaining('is damaged: key "members"')])
  expect((await listBackup(inside('target'))).provenAt).toBeUndefined()
})
