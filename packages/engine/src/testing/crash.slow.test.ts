import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { isPassing, TooOldError } from '../errors/errors.js'
import type { Durability, Store } from '../interface/store.js'
import { reserveName } from '../manifest/file-names.js'
import { type Backend, type BackendOptions, backends, encryptedLsm } from './backends.js'
import { crashWorkload, storeState, type WorkloadStep, workloadStates } from './crash-workload.js'
import { storeDirectory } from './inline-store.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

/** Small segments, so that the store also flushes and compacts in the background. */
const small: BackendOptions = { segmentBytes: 12 << 10, changesBytes: 40 << 10, retryMs: 1 }
/** Segments that follow the live data, which the store also seals early and compacts when it is idle. */
const sized: BackendOptions = { ...small, segmentBytes: 64 << 10, segmentGarbageMin: 8 << 10 }

/** A crash is simulated only after every `everyCall`-th storage call. */
const everyCall = rounds(1, 10)

interface Subject {
  backend: Backend
  durability: Durability
  options: BackendOptions
  /**
   * Cache that avoids recovering identical disks twice. The key is a hash of the store's files. The value lists every n
   * for which the recovered content equals the expected content after the workload's first n operations.
   */
  recovered: Map<string, number[]>
}

/**
 * The disk after a crash. When recovered, it must hold the result of the workload's first n operations, for some n from
 * `stepsMin` to `stepsMax`.
 */
interface Crash {
  disk: PowerCutStorage
  label: string
  stepsMin: number
  stepsMax: number
  /**
   * Number of workload operations that were synced before the crash. They must survive even if a power loss follows.
   */
  syncedSteps: number
}

type OnCrash = (crash: Crash) => Promise<void>

/** Runs the workload, and simulates each kind of crash after the storage calls that changed something. */
async function crashEverywhere(
  workload: readonly WorkloadStep[],
  mapped: boolean,
  { backend, durability, options }: Subject,
  onCrash: OnCrash,
  shouldCrash = () => true,
): Promise<number> {
  let calls = 0
  let started = 0
  let finished = 0
  let refused = 0
  /** Number of workload operations that are synced so far, and so must survive a power loss. */
  let syncedSteps = 0
  const crashes: Crash[] = []
  // Complete jobs and syncs after random delays, so that they finish in every order.
  const random = new SeededRandom(11)
  const later = (run: () => void) => {
    const turns = random.below(4)
    if (turns === 0) queueMicrotask(run)
    else {
      let left = turns
      const turn = () => (--left === 0 ? run() : setImmediate(turn))
      setImmediate(turn)
    }
  }
  const storage: PowerCutStorage = new PowerCutStorage({
    mapped,
    later,
    onChange: (operation, path) => {
      calls++
      if (calls % everyCall !== 0) return
      const label = `call ${calls} (${operation} ${path}) in step ${started} (${workload[started - 1]?.name})`
      if (shouldCrash())
        crashes.push({
          disk: storage.processCrashClone(),
          label: `process crash after ${label}`,
          stepsMin: finished,
          stepsMax: started,
          syncedSteps,
        })
      for (const p of [0, 0.5, 1].filter(shouldCrash)) {
        crashes.push({
          disk: storage.crashClone(p, calls),
          label: `power cut with p ${p} after ${label}`,
          stepsMin: syncedSteps,
          stepsMax: started,
          syncedSteps,
        })
      }
    },
  })
  const checkCrashes = async () => {
    for (const crash of crashes.splice(0)) await onCrash(crash)
  }
  /**
   * Runs one workload operation, sometimes with little disk space, few file descriptors or an extra open snapshot. If
   * the store rejects the operation, it is retried without the limits.
   */
  const runWithShortages = async (run: WorkloadStep['run']) => {
    if (random.chance(0.3)) storage.totalBytes = storage.usedBytes + random.below(40 << 10)
    if (random.chance(0.3)) storage.openFilesMax = storage.openFiles + random.below(4)
    if (random.chance(0.3)) store.snapshot()
    try {
      await run(store)
    } catch (error) {
      if (!isPassing(error)) throw error
      refused++
      storage.totalBytes = storage.openFilesMax = Infinity
      await setTimeout(small.retryMs! + 1)
      await run(store)
    }
    storage.totalBytes = storage.openFilesMax = Infinity
  }
  let store = await backend.open(storage, { ...options, durability }, later)
  for (const { run, syncs, acknowledged } of workload) {
    started++
    await runWithShortages(run)
    finished = started
    if (syncs || (acknowledged && durability === 'sync')) syncedSteps = started
    if (options === sized && started % 8 < 2) storage.passSecond()
    await checkCrashes()
    if (started % 70 === 0) {
      await store.close()
      store = await backend.open(storage, { ...options, durability }, later)
    }
  }
  await store.close()
  await checkCrashes()
  expect(refused).toBeGreaterThan(0)
  return calls
}

/** Checks that the retained changes reach up to the newest write without a gap. */
function expectChangesWithoutGap(store: Store): void {
  const newest = store.stats().sequence
  let since = 0
  try {
    store.changes(0)
  } catch (error) {
    if (!(error instanceof TooOldError)) throw error
    since = error.oldest
  }
  for (const { sequence } of store.changes(since)) assert.equal(sequence, ++since)
  assert.equal(since, newest)
}

/** Returns a hash that is equal for disks with identical store files. */
function filesHash(disk: PowerCutStorage): string {
  const hash = createHash('sha1')
  for (const name of disk.list(storeDirectory)) {
    const content = disk.contentOf(`${storeDirectory}/${name}`)
    hash.update(`${name} ${content.length} `)
    if (name !== reserveName) hash.update(content)
  }
  return hash.digest('hex')
}

/**
 * Checks that no file contains plaintext: the repeated numbers of the workload's values, or the manifest's field
 * `smallestKey`.
 */
function expectNoPlainText(disk: PowerCutStorage): void {
  for (const name of disk.list(storeDirectory).filter((each) => each !== reserveName))
    assert.doesNotMatch(
      Buffer.from(disk.contentOf(`${storeDirectory}/${name}`)).toString('latin1'),
      /(?:\d+ ){6}|smallestKey/,
    )
}

/**
 * Checks that the store opens after the crash, and that it holds exactly the result of the workload's first n
 * operations for some n, with no operation partly applied.
 */
async function recoverAndCheck(
  { disk, label, stepsMin, stepsMax }: Crash,
  stepsTo: ReadonlyMap<string, number[]>,
  { backend, durability, options, recovered }: Subject,
): Promise<void> {
  try {
    // Recover identical disks only once: more than half of the crashes leave the same files as another crash.
    const hash = filesHash(disk)
    let steps = recovered.get(hash)
    if (steps === undefined) {
      if (backend.cipher !== undefined) expectNoPlainText(disk)
      const store = await backend.open(disk, { ...options, durability })
      steps = stepsTo.get(storeState(store))
      assert(steps, 'no number of steps leads to this content')
      expectChangesWithoutGap(store)
      const report = await store.verify()
      assert.deepEqual(report.errors, [])
      await store.close()
      assert.equal(disk.openFiles, 0, 'files left open')
      recovered.set(hash, steps)
    }
    assert(
      steps.some((count) => count >= stepsMin && count <= stepsMax),
      `the store has the content of ${steps} steps, not of ${stepsMin} to ${stepsMax}`,
    )
  } catch (error) {
    throw new Error(`${label}: ${(error as Error).message}`, { cause: error })
  }
}

const everyCase: ({ name: string; mapped: boolean } & Omit<Subject, 'recovered'>)[] = backends.flatMap((backend) =>
  [true, false].flatMap((mapped) =>
    (['os', 'sync'] as Durability[]).map((durability) => ({
      name: backend.name,
      backend,
      mapped,
      durability,
      options: small,
    })),
  ),
)
/**
 * Short test runs (`CASKADE_TEST_SHORT`) use only four of the eight cases. These still cover every pair of values of
 * backend, memory mapping and durability.
 */
const cases = everyCase.filter((_, i) => rounds(1, 0) === 1 || [0, 3, 5, 6].includes(i))
// Add cases with encryption at rest. The memory-mapped cases call OpenSSL through the FFI library koffi. The others use
// `node:crypto`, with which files are not mapped.
for (const [i, durability] of (['os', 'sync'] as const).entries())
  for (const mapped of rounds(1, 0) === 1 ? [true, false] : [i === 0]) {
    const backend = encryptedLsm(mapped ? 'koffi' : 'node:crypto')
    cases.push({ name: `lsm encrypted by ${backend.cipher}`, backend, mapped, durability, options: small })
  }
for (const backend of backends)
  cases.push({ name: `${backend.name} sized by its data`, backend, mapped: true, durability: 'sync', options: sized })

test.each(backends)('a small store that was cleared stays empty after a power cut: $name', async ({ open }) => {
  const disk = new PowerCutStorage({ mapped: true })
  const store = await open(disk, { durability: 'sync' })
  await store.put(Buffer.from('key'), Buffer.from('value'))
  await store.clear()
  const after = await open(disk.crashClone(0, 1))
  expect([...after.scan()]).toEqual([])
})

const workload = crashWorkload(90)
const { stepsTo } = workloadStates(workload)

describe.each(cases)('$name, mapped $mapped, durability $durability', ({ backend, mapped, durability, options }) => {
  const subject = { backend, durability, options, recovered: new Map() }
  test('a crash after any storage call loses only writes that were not durable', async () => {
    const calls = await crashEverywhere(workload, mapped, subject, (crash) => recoverAndCheck(crash, stepsTo, subject))
    expect(calls).toBeGreaterThan(400)
  })

  test('a crash after any storage call of a recovery, and of the next one, loses no other writes', async () => {
    const seed = Number(process.env.CASKADE_SEED ?? 1)
    const random = new SeededRandom(seed)
    let recoveries = 0
    // Each storage call offers four crashes: a process crash and three kinds of power loss. Simulate only one crash in
    // `every`. That number is odd, so that all four kinds get selected in turn.
    const every = rounds(249, 25)
    let crashes = random.below(every)
    const shouldCrash = () => recoveries < rounds(Infinity, 1) && ++crashes % every === 0
    const onCrash: OnCrash = async (crash) => {
      recoveries++
      let depth = 0
      const recoverCrashing = async (next: Crash): Promise<void> => {
        const clones: Crash[] = []
        const { disk } = next
        disk.onChange = (operation, path) => {
          const after = `${next.label}, then in recovery after ${operation} ${path}, seed ${seed}`
          const p = random.next()
          clones.push({ ...next, disk: disk.processCrashClone(), label: `${after}, process crash` })
          clones.push({
            ...next,
            stepsMin: next.syncedSteps,
            disk: disk.crashClone(p, random.below(1e9)),
            label: `${after}, power cut with ${p}`,
          })
        }
        const store = await backend.open(disk, { ...options, durability })
        // Find after how many workload operations the store should have the recovered content. One such number must lie
        // between `stepsMin` and `stepsMax`.
        const steps = stepsTo.get(storeState(store))!
        disk.onChange = () => {}
        await store.close()
        const shown = Math.max(...steps.filter((count) => count >= next.stepsMin && count <= next.stepsMax))
        expect(shown, next.label).toBeGreaterThanOrEqual(next.stepsMin)
        for (const clone of clones)
          await recoverAndCheck({ ...clone, disk: clone.disk.processCrashClone() }, stepsTo, subject)
        if (++depth < 4 && clones.length > 0) await recoverCrashing(clones[random.below(clones.length)]!)
      }
      await recoverCrashing(crash)
    }
    await crashEverywhere(workload, mapped, subject, onCrash, shouldCrash)
    expect(recoveries).toBeGreaterThan(rounds(3, 0))
  })
})
