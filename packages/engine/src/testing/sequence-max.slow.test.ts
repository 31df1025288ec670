import { expect, test } from 'vitest'
import type { LsmOptions, LsmStore } from '../lsm/lsm-store.js'
import { crashWorkload, storeState, workloadStates } from './crash-workload.js'
import { InlineStoreDisk, openInline } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

/** Small segments, so that the store also flushes and compacts in the background. */
const small = { memtableBytes: 12 << 10, changesBytes: 40 << 10 }
const bytes = (text: string) => new Uint8Array(Buffer.from(text))

const workload = crashWorkload(90)
const { states } = workloadStates(workload)

/** Runs the workload, and returns a list whose entry n is the store's sequence number after the first n operations. */
async function sequencesOf(): Promise<number[]> {
  const store = await openInline(new PowerCutStorage({ mapped: true }), small)
  const sequences = [0]
  for (const { run } of workload) {
    await run(store)
    sequences.push(store.stats().sequence)
  }
  await store.close()
  return sequences
}

/**
 * Checks a store whose writes after `sequenceMax` were discarded when it was opened. New writes must get consecutive
 * sequence numbers. A later open without `sequenceMax` must find the new writes and none of the discarded ones.
 */
async function expectToContinue(store: LsmStore, disk: PowerCutStorage, random: SeededRandom, label: string) {
  const state = storeState(store)
  const { sequence } = store.stats()
  const snapshot = store.snapshot()
  for (let i = 1; i <= 3; i++) expect(store.putSync(bytes('mark'), bytes(`new ${i}`)), label).toBe(sequence + i)
  expect(storeState(store, snapshot), label).toBe(state)
  snapshot.close()
  const written = storeState(store)
  const end = random.below(3)
  if (end === 0) await store.close()
  else if (end === 1) await store.sync()
  const next = end === 0 ? disk : end === 1 ? disk.crashClone(random.next(), 1) : disk.processCrashClone()
  const later = await openInline(next, small)
  expect(storeState(later), label).toBe(written)
  expect(later.stats().sequence, label).toBe(sequence + 3)
  const changes = [...later.changes(sequence)]
  expect(
    changes.map((change) => change.type === 'put' && [change.sequence, Buffer.from(change.value).toString()]),
    label,
  ).toEqual([1, 2, 3].map((i) => [sequence + i, `new ${i}`]))
  expect((await later.verify()).errors, label).toEqual([])
  await later.close()
}

test.each([true, false])(
  'after any crash the store opens without the writes that a journal has lost, mapped %s',
  async (mapped) => {
    const sequences = await sequencesOf()
    const random = new SeededRandom(5)
    const later = (run: () => void) => void (random.chance(0.5) ? queueMicrotask(run) : setImmediate(run))
    const everyCall = rounds(3, 30)
    let calls = 0
    let started = 0
    /**
     * The test simulates a replication log (journal) that records each workload operation as it starts. This is the
     * store sequence number up to which that log is fsynced.
     */
    let journalSynced = 0
    /**
     * Sequence number up to which the store itself, as opposed to the simulated replication log, has fsynced all
     * writes.
     */
    let storeSynced = 0
    const crashes: { disk: PowerCutStorage; label: string; kept: number; from: number; to: number }[] = []
    const storage = new PowerCutStorage({
      mapped,
      later,
      onChange: (operation, path) => {
        if (++calls % everyCall !== 0) return
        const at = `call ${calls} (${operation} ${path}) in step ${started} (${workload[started - 1]?.name})`
        const range = { from: journalSynced, to: sequences[started]! }
        crashes.push({
          disk: storage.processCrashClone(),
          label: `process crash after ${at}`,
          kept: sequences[Math.max(started - 1, 0)]!,
          ...range,
        })
        for (const p of [0, 0.5, 1])
          crashes.push({
            disk: storage.crashClone(p, calls),
            label: `power cut, ${p}, ${at}`,
            kept: storeSynced,
            ...range,
          })
      },
    })
    const beforeFlush = async () => {
      const journaled = sequences[started]!
      await new Promise<void>((resolve) => later(resolve))
      journalSynced = Math.max(journalSynced, journaled)
    }
    let cuts = 0
    const store = await openInline(storage, { ...small, beforeFlush }, later)
    for (const { run, syncs } of workload) {
      started++
      await run(store)
      if (syncs) storeSynced = sequences[started]!
      for (const { disk, label, kept, from, to } of crashes.splice(0)) {
        const sequenceMax = from + random.below(to - from + 1)
        const named = `${label}, sequenceMax ${sequenceMax} of ${from} to ${to}`
        const opened = await openInline(disk, { ...small, sequenceMax }).catch((error) => {
          throw new Error(`${named}: ${error.message}`, { cause: error })
        })
        const { sequence } = opened.stats()
        expect(sequence, named).toBeLessThanOrEqual(sequenceMax)
        const steps = sequences.findLastIndex((last) => last <= sequence)
        expect(sequences[steps], `${named}: a batch is split`).toBe(sequence)
        expect(storeState(opened), named).toBe(states[steps])
        const expected = sequences.findLast((last) => last <= sequenceMax)!
        expect(sequence, named).toBeGreaterThanOrEqual(Math.min(expected, kept))
        if (sequenceMax < to) cuts++
        await expectToContinue(opened, disk, random, named)
      }
    }
    await store.close()
    expect(cuts).toBeGreaterThan(rounds(100, 10))
  },
)

/** Writes the sequence numbers 1 to 40 across several segments. Numbers 21 to 30 form one batch. */
async function writeForty(disk: InlineStoreDisk, options: Partial<LsmOptions>): Promise<LsmStore> {
  const store = await disk.open(options)
  const put = (i: number) => store.putSync(bytes(`key ${i}`), Buffer.alloc(1000))
  for (let i = 1; i <= 20; i++) put(i)
  store.atomic(() => {
    for (let i = 21; i <= 30; i++) put(i)
  })
  for (let i = 31; i <= 40; i++) put(i)
  return store
}

const never = () => new Promise<void>(() => {})

test.each([
  [40, 40],
  [35, 35],
  [30, 30],
  [29, 20],
  [21, 20],
  [5, 5],
  [0, 0],
])('sequenceMax %i keeps the writes up to %i, also when they were synced', async (sequenceMax, kept) => {
  const dead = new InlineStoreDisk({ mapped: true })
  await (await writeForty(dead, { beforeFlush: never })).sync()
  const disk = new InlineStoreDisk({ mapped: true }, dead.storage.crashClone(0, 1))
  const readOnly = await disk.open({ sequenceMax, readOnly: true })
  expect([...readOnly.scan()]).toHaveLength(kept)
  await readOnly.close()
  const store = await disk.open({ sequenceMax })
  expect(disk.events.some(({ name }) => name === 'tail-cut')).toBe(kept < 40)
  await store.close()
  const later = await disk.open()
  expect([...later.scan()]).toHaveLength(kept)
  expect(later.putSync(bytes('key'), bytes('value'))).toBe(kept + 1)
  await later.close()
  disk.expectNothingOpen()
})

test('a power cut right after the open does not bring dropped writes back', async () => {
  const dead = new InlineStoreDisk({ mapped: true })
  await writeForty(dead, { beforeFlush: never })
  // Simulate a kernel that has written back every page, although the store never synced.
  const disk = dead.storage.crashClone(1, 1)
  await openInline(disk, { sequenceMax: 5, beforeFlush: never })
  const later = await openInline(disk.crashClone(0, 1))
  expect([...later.scan()]).toHaveLength(5)
  await later.close()
})

test('the store does not open if tables have writes after sequenceMax', async () => {
  const disk = new InlineStoreDisk({ mapped: true })
  await (await writeForty(disk, {})).close()
  await expect(disk.open({ sequenceMax: 39 })).rejects.toMatchObject({ code: 'CASKADE_TOO_OLD' })
  disk.expectNothingOpen()
  await (await disk.open({ sequenceMax: 40 })).close()
})

test('while beforeFlush rejects, the writes stay in the log, and close does not wait for it', async () => {
  const disk = new InlineStoreDisk({ mapped: true })
  let isBroken = true
  const beforeFlush = async () => {
    if (isBroken) throw new Error('no journal')
  }
  const store = await writeForty(disk, { beforeFlush, retryMs: 5 })
  await expect(store.flush()).rejects.toThrow('no journal')
  await expect(store.ingest([{ key: bytes('a'), value: bytes('a') }])).rejects.toThrow('no journal')
  await expect(store.checkpoint('/copy')).rejects.toThrow('no journal')
  expect(disk.events).toContainEqual({ level: 'warn', name: 'before-flush-failed', details: { message: 'no journal' } })
  expect(store.stats().details['lsm.flushes']).toBe(0)
  isBroken = false
  await expect.poll(() => store.stats().details['lsm.flushes']).toBeGreaterThan(0)
  isBroken = true
  store.putSync(bytes('last'), bytes('value'))
  await store.close()
  disk.expectNothingOpen()
  const later = await disk.open({ sequenceMax: 40 })
  expect([...later.scan()]).toHaveLength(40)
  await later.close()
})

test('a checkpoint has only writes that beforeFlush covers', async () => {
  const disk = new InlineStoreDisk({ mapped: true })
  let covered = 0
  const store: LsmStore = await disk.open({
    beforeFlush: async () => {
      covered = store.stats().sequence
    },
  })
  store.putSync(bytes('key'), bytes('value'))
  await store.checkpoint('/copy')
  expect(covered).toBe(1)
  await store.close()
})
