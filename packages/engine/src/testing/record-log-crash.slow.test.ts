import assert from 'node:assert/strict'
import { describe, expect, test } from 'vitest'
import { CaskadeError, CorruptionError } from '../errors/errors.js'
import type { RecordLog } from '../interface/record-log.js'
import type { StoreEvent } from '../interface/store.js'
import { type Fault, FaultStorage } from './fault-storage.js'
import { openInlineRecordLog, recordLogCases } from './inline-record-log.js'
import { PowerCutStorage } from './power-cut-storage.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

type Content = (readonly [position: number, text: string])[]

const contentOf = (log: RecordLog): Content =>
  Array.from(log.records(), ({ place, bytes, start, end }) => [
    place,
    Buffer.from(bytes.subarray(start, end)).toString(),
  ])

/** What the test workload has appended, committed and dropped, against which the recovered log is checked. */
interface WorkloadState {
  /** Every record that was appended since the log was created. */
  appended: Content
  /**
   * Number of records at the start of `appended` that were committed, including those that were later truncated from
   * the log.
   */
  committed: number
  /**
   * The total number of appended records as of each `commit` call: the only counts at which a recovered log may end.
   */
  commits: Set<number>
  /** Records before this log position are no longer needed. */
  dropped: number
}

/** Appends records of varying sizes in commits of varying lengths, with syncs, resizes, truncations and reopens in between. */
async function runWorkload(
  state: WorkloadState,
  open: () => Promise<RecordLog>,
  use: (log: RecordLog) => void,
): Promise<void> {
  const random = new SeededRandom(3)
  let log = await open()
  use(log)
  for (let turn = 0; turn < 60; turn++) {
    for (let i = random.below(8); i > 0; i--) {
      const text = `${state.appended.length} `.repeat(1 + random.below(random.chance(0.1) ? 1200 : 60))
      // Add the record to the model before calling `append`, because a crash may be simulated during that call. Its
      // position is not known yet, so use `log.end` as a lower bound.
      state.appended.push([log.end, text])
      const position = log.append(Buffer.from(text), 0, text.length)
      state.appended[state.appended.length - 1] = [position, text]
    }
    state.commits.add(state.appended.length)
    log.commit()
    state.committed = state.appended.length
    log.resize(turn % 20 < 12 ? Number.POSITIVE_INFINITY : 8 << 10)
    if (turn % 7 === 3) await log.sync()
    if (turn % 9 === 8) {
      state.dropped = state.appended[Math.floor(state.appended.length * 0.7)]![0]
      log.dropBefore(state.dropped)
    }
    // Occasionally let background work complete.
    if (turn % 5 === 4) await new Promise((resolve) => setImmediate(resolve))
    if (turn % 20 === 19) {
      await log.close()
      log = await open()
      use(log)
    }
  }
  await log.close()
}

interface Crash extends WorkloadState {
  disk: PowerCutStorage
  label: string
  /** Log position up to which the log was fsynced. Earlier records survive a power loss. */
  syncedEnd: number
  /** Committed records before this log position must survive the crash, unless `dropBefore` has truncated them. */
  kept: number
  isPowerCut: boolean
}

/**
 * Checks the log after a crash. It must hold a gapless sequence of complete commits, including all records that had to
 * survive the crash. If a power loss has removed a committed record, the log must set `lostUnsynced`.
 */
async function expectNoHole(
  log: RecordLog,
  { appended, committed, commits, dropped, kept, isPowerCut }: Crash,
): Promise<void> {
  const found = contentOf(log)
  const first = found.length === 0 ? 0 : appended.findIndex(([, text]) => text === found[0]![1])
  const last = first + found.length
  assert.deepEqual(
    found.map(([, text]) => text),
    appended.slice(first, last).map(([, text]) => text),
  )
  if (found.length > 0) expect(commits).toContain(last)
  const needed = appended.slice(0, committed).findIndex(([position]) => position >= dropped && position < kept)
  if (needed >= 0) {
    expect(first).toBeLessThanOrEqual(needed)
    expect(last).toBeGreaterThanOrEqual(appended.slice(0, committed).filter(([position]) => position < kept).length)
  }
  if (!isPowerCut) expect(log.lostUnsynced).toBe(false)
  else if (last < committed) expect(log.lostUnsynced).toBe(true)
}

describe.each(recordLogCases)('$name', ({ mapped, open: openLog }) => {
  test('a crash after any storage call loses at most the end of the log, and no synced record', async () => {
    const state: WorkloadState = { appended: [], committed: 0, commits: new Set(), dropped: 0 }
    const crashes: Crash[] = []
    let log: RecordLog | undefined
    let calls = 0
    let losses = 0
    const random = new SeededRandom(5)
    const later = (run: () => void) => (random.chance(0.5) ? queueMicrotask(run) : setImmediate(run))
    const storage: PowerCutStorage = new PowerCutStorage({
      mapped,
      later,
      onChange: (operation, path) => {
        if (++calls % rounds(1, 6) !== 0) return
        const label = `call ${calls} (${operation} ${path})`
        const syncedEnd = log?.syncedEnd ?? 0
        const now = { ...state, appended: [...state.appended], commits: new Set(state.commits), syncedEnd }
        crashes.push({ ...now, disk: storage.processCrashClone(), label, kept: Infinity, isPowerCut: false })
        for (const p of [0, 0.5, 1]) {
          const disk = storage.crashClone(p, calls)
          crashes.push({ ...now, disk, label: `${label}, power cut ${p}`, kept: syncedEnd, isPowerCut: true })
        }
      },
    })
    await runWorkload(
      state,
      () => openLog(storage, { segmentBytes: 20 << 10 }, later),
      (opened) => {
        log = opened
      },
    )
    expect(calls).toBeGreaterThan(200)
    for (const crash of crashes) {
      const { disk, label, appended, syncedEnd } = crash
      try {
        /** Disks after a second crash, while the log was being opened. */
        const again: Crash[] = []
        if (random.chance(rounds(0.2, 0.05)))
          disk.onChange = (operation) => {
            again.push({ ...crash, disk: disk.processCrashClone(), label: `${operation}, process` })
            const after = disk.crashClone(0.5, calls)
            again.push({ ...crash, disk: after, label: `${operation}, power`, kept: syncedEnd, isPowerCut: true })
          }
        const opened = await openLog(disk)
        disk.onChange = () => {}
        await expectNoHole(opened, crash)
        const { lostUnsynced } = opened
        const shown = contentOf(opened)
        if (lostUnsynced) losses++
        const place = opened.append(Buffer.from('next'), 0, 4)
        // A new record's position must exceed even the positions of the records lost in the crash, because a caller may
        // still hold those positions.
        expect(place).toBeGreaterThan(appended.at(-1)?.[0] ?? 0)
        opened.commit()
        await opened.close()
        expect(disk.openFiles).toBe(0)
        const reopened = await openLog(disk)
        assert.deepEqual(contentOf(reopened), [...shown, [place, 'next']])
        expect(reopened.lostUnsynced).toBe(false)
        await reopened.close()
        for (const second of again) {
          const log = await openLog(second.disk)
          if (second.isPowerCut) await expectNoHole(log, second)
          else assert.deepEqual(contentOf(log), shown, second.label)
          // If the first open reported lost records, the open after the second crash must report them too, because no
          // record was committed in between.
          if (lostUnsynced) expect(log.lostUnsynced, second.label).toBe(true)
          await log.close()
        }
      } catch (error) {
        throw new Error(`${label}: ${(error as Error).message}`, { cause: error })
      }
    }
    expect(losses).toBeGreaterThan(10)
  })

  test('a loss is told again until a record is committed', async () => {
    const disk = new PowerCutStorage({ mapped })
    const log = await openLog(disk)
    log.append(Buffer.from('lost'), 0, 4)
    log.commit()
    let after = disk.crashClone(0, 1)
    for (let i = 0; i < 3; i++) {
      const opened = await openLog(after)
      expect([opened.lostUnsynced, contentOf(opened)]).toEqual([true, []])
      opened.append(Buffer.from('not committed'), 0, 3)
      after = i === 1 ? after.crashClone(1, 1) : after.processCrashClone()
    }
    const opened = await openLog(after)
    expect(opened.lostUnsynced).toBe(true)
    opened.append(Buffer.from('loss noted'), 0, 10)
    opened.commit()
    expect((await openLog(after.processCrashClone())).lostUnsynced).toBe(false)
    expect((await openLog(after.crashClone(1, 1))).lostUnsynced).toBe(true)
    await opened.close()
    expect((await openLog(after.crashClone(0, 1))).lostUnsynced).toBe(false)
  })

  test('after a flipped bit anywhere, no record is wrong, and none is missing without an error', async () => {
    const intact = new PowerCutStorage({ mapped })
    const state: WorkloadState = { appended: [], committed: 0, commits: new Set(), dropped: 0 }
    await runWorkload(
      state,
      () => openLog(intact),
      () => {},
    )
    const expected = contentOf(await openLog(intact.processCrashClone()))
    expect(expected.length).toBeGreaterThan(20)
    const random = new SeededRandom(Number(process.env.CASKADE_SEED ?? 1))
    let found = 0
    for (const name of intact.list('/records').filter((each) => each !== 'LOCK' && each !== 'RESERVE')) {
      const used = intact.contentOf(`/records/${name}`).findLastIndex((byte) => byte !== 0) + 1
      for (let i = 0; i < rounds(400, 40); i++) {
        const disk = intact.processCrashClone()
        const at = random.below(used)
        disk.contentOf(`/records/${name}`)[at]! ^= 1 << random.below(8)
        const label = `${name}, byte ${at}`
        try {
          const log = await openLog(disk)
          for (const [place, text] of expected) {
            try {
              const { bytes, start, end } = log.read(place)
              assert.equal(Buffer.from(bytes.subarray(start, end)).toString(), text, label)
            } catch (error) {
              if (!(error instanceof CorruptionError)) throw error
            }
          }
          assert.deepEqual(contentOf(log), expected, label)
        } catch (error) {
          expect(error, label).toBeInstanceOf(CorruptionError)
          found++
        }
      }
    }
    expect(found).toBeGreaterThan(rounds(400, 40))
  })
})

/** These tests do not map files, so that every read and write is a storage call that can fail. */
describe.each([
  ['EIO', false],
  ['EIO', true],
  ['ENOSPC', false],
  ['ENOSPC', true],
  ['short', false],
] as [Fault, boolean][])('%s, lasting %s', (fault, lasting) => {
  test('at any storage call: no committed record is lost, and no file stays open', async () => {
    let calls = 0
    for (let n = 1; n === 1 || n <= calls; n += rounds(3, 17)) {
      const disk = new PowerCutStorage({ mapped: false })
      const storage = new FaultStorage(disk)
      storage.rule = ({ operation, index }) => {
        const isHit = lasting ? index >= n && index < n + 40 : index === n
        return isHit && (fault !== 'short' || operation === 'append' || operation === 'commit') ? fault : undefined
      }
      const label = `call ${n}`
      const state: WorkloadState = { appended: [], committed: 0, commits: new Set(), dropped: 0 }
      let log: RecordLog | undefined
      /** Runs an action, and returns whether it succeeded. Any error must be a `CaskadeError`. */
      const attempt = async (action: () => unknown) => {
        try {
          await action()
          return true
        } catch (error) {
          expect(error, `${label}: ${(error as Error).stack}`).toBeInstanceOf(CaskadeError)
          return false
        }
      }
      /** Checks a reopened log: committed records must be present, and uncommitted ones may be. */
      const checkOpened = (opened: RecordLog) => {
        const found = contentOf(opened)
        expect(found, label).toEqual(state.appended.slice(0, found.length))
        expect(found.length, label).toBeGreaterThanOrEqual(state.committed)
        state.appended = found
      }
      for (let turn = 0; turn < 40; turn++) {
        if (log === undefined) {
          await attempt(async () => {
            log = await openInlineRecordLog(storage)
          })
          if (log === undefined) continue
          const { rule } = storage
          storage.rule = () => undefined
          checkOpened(log)
          storage.rule = rule
        }
        const opened: RecordLog = log
        for (let i = 0; i < 5; i++) {
          const text = `${turn} ${i} `.repeat(40)
          await attempt(() => state.appended.push([opened.append(Buffer.from(text), 0, text.length), text]))
        }
        if (await attempt(() => opened.commit())) state.committed = state.appended.length
        if (turn % 6 === 5) await attempt(() => opened.sync())
        if (turn % 20 === 19) {
          await attempt(() => opened.close())
          log = undefined
        }
      }
      calls = Math.max(calls, storage.calls)
      expect(disk.openFiles, label).toBe(0)
      storage.rule = () => undefined
      const reopened = await openInlineRecordLog(disk)
      checkOpened(reopened)
      await reopened.close()
    }
    expect(calls).toBeGreaterThan(100)
  })
})

describe('a full disk', () => {
  const text = 'x'.repeat(1000)

  test('append throws and changes nothing, dropBefore works, and then there is space again', async () => {
    const disk = new PowerCutStorage({ mapped: true })
    const storage = new FaultStorage(disk)
    const log = await openInlineRecordLog(storage)
    const positions: number[] = []
    const add = (count: number) => {
      for (let i = 0; i < count; i++) {
        positions.push(log.append(Buffer.from(text), 0, text.length))
        if (positions.length % 5 === 0) log.commit()
      }
    }
    const fill = () => add(Infinity)
    for (let round = 0; round < 4; round++) {
      add(100)
      log.commit()
      // Fail every call that needs disk space until the log has freed its emergency space by removing the `RESERVE`
      // file.
      storage.rule = ({ operation }) =>
        ['createSegment', 'allocate', 'create', 'append'].includes(operation) &&
        disk.list('/records').includes('RESERVE')
          ? 'ENOSPC'
          : undefined
      expect(fill).toThrow(expect.objectContaining({ code: 'CASKADE_DISK_FULL' }))
      expect(fill).toThrow(expect.objectContaining({ code: 'CASKADE_DISK_FULL' }))
      log.commit()
      expect(Array.from(log.records(), ({ place }) => place)).toEqual(positions)
      const { bytes } = log
      log.dropBefore(log.end)
      expect(log.bytes).toBeLessThan(bytes / 2)
      const left = Array.from(log.records(), ({ place }) => place)
      expect(left).toEqual(positions.slice(positions.length - left.length))
      positions.splice(0, positions.length - left.length)
      storage.rule = () => undefined
    }
    await log.close()
    expect(disk.openFiles).toBe(0)
    const events: StoreEvent[] = []
    const reopened = await openInlineRecordLog(disk, { onEvent: (event) => events.push(event) })
    expect(Array.from(reopened.records(), ({ place }) => place)).toEqual(positions)
    expect(events.map(({ name }) => name)).toEqual(['recovered'])
  })
})
