import { CaskadeError, type ErrorCode } from '@caskade/engine'
import { InvariantError, realRuntime } from '@caskade/engine/internal'
import { openInline, openInlineRecordLog, PowerCutStorage } from '@caskade/engine/testing'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { replyStatus, statusOf } from '../multi-master/replication/reply-status.js'
import { EngineReplicaStore } from '../store/engine-replica-store.js'
import { storeErrorOf } from '../store/store-error.js'
import { isShortage, type Treatment, treatmentOf } from '../store/store-error-policy.js'
import type { Healing } from '../strong/journal/healing.js'
import { Refusals } from '../strong/journal/refusals.js'
import type { StrongDeps } from '../strong/journal/strong-deps.js'
import { WriteListBuilder } from '../strong/journal/write-list.js'
import { healthSources } from './health-sources.js'
import { LogBacklog } from './log-backlog.js'
import { openStrongDisk } from './open-strong-disk.js'

// Sends each of the engine's error codes through the real storage adapters, into the code that handles it. The expected
// treatments are those of docs/internals/cluster/storage-failures.md.

const expected: Record<ErrorCode, Treatment> = {
  CASKADE_CORRUPTION: 'heal',
  CASKADE_LOCKED: 'stop',
  CASKADE_READ_ONLY: 'read-only',
  CASKADE_DISK_FULL: 'full',
  CASKADE_IO: 'failed',
  CASKADE_EXHAUSTED: 'exhausted',
  CASKADE_CLOSED: 'stop',
  CASKADE_NEWER_FORMAT: 'stop',
  CASKADE_UNCERTAIN: 'stop',
  CASKADE_ABORTED: 'failed',
  CASKADE_TOO_OLD: 'stop',
  CASKADE_WRONG_STORE: 'stop',
  CASKADE_WRONG_KEY: 'stop',
  CASKADE_HISTORY_OFF: 'stop',
  CASKADE_BAD_CURSOR: 'stop',
  CASKADE_UNKNOWN_INDEX: 'stop',
  CASKADE_INDEX_EXISTS: 'stop',
  CASKADE_INDEX_NOT_READY: 'stop',
  CASKADE_UNAVAILABLE: 'stop',
  CASKADE_UNAUTHORIZED: 'stop',
  CASKADE_FORBIDDEN: 'stop',
  CASKADE_OVERLOADED: 'stop',
  CASKADE_TOO_LARGE: 'stop',
  CASKADE_BAD_REQUEST: 'stop',
  CASKADE_INTERNAL: 'stop',
  CASKADE_WRONG_BUCKET_KIND: 'stop',
  CASKADE_TOO_MANY_SIBLINGS: 'stop',
  CASKADE_TOO_MANY_CONFLICTS: 'stop',
  CASKADE_UPGRADE_NEEDED: 'stop',
}
const statuses = {
  full: replyStatus.diskFull,
  exhausted: replyStatus.exhausted,
  heal: replyStatus.damaged,
  failed: replyStatus.damaged,
  'read-only': replyStatus.readOnly,
}

const key = Buffer.from('key')
const newDisk = (): PowerCutStorage => new PowerCutStorage({ mapped: true })

function entryOf(value: string) {
  const [list, bytes] = [new WriteListBuilder(), Buffer.from(value)]
  list.put(key, 0, key.length, bytes, 0, bytes.length, 0, 0, 1)
  return { term: 1, time: 1, writes: list.take() }
}

async function strongDisk() {
  const disk = newDisk()
  const log = await openInlineRecordLog(disk)
  const failures: unknown[] = []
  /** The log's methods that are replaced at the moment. */
  const faults: Record<string | symbol, unknown> = {}
  const faultyLog = new Proxy(log, { get: (target, name) => faults[name] ?? Reflect.get(target, name) })
  const opened = await openStrongDisk(
    { openLog: async () => faultyLog, openRecords: (options) => openInline(disk, options) },
    { partitions: 1, onDamage: () => {}, onSynced: () => {}, onSyncFailed: (error) => failures.push(error) },
  )
  onTestFinished(() => opened.close())
  return { ...opened, faults, failures }
}

/** Runs a storage operation as a strong node does, and returns what the node has done about its error. */
function reactionTo(store: StrongDeps['store'], operation: () => void): string {
  const done: string[] = []
  const sink = { storageFailed: () => done.push('reported') }
  const deps = { self: 1, now: { monotonicMs: 0 }, config: { retryMs: 100 }, store, sink }
  const healing = { dropUnreadableEntries: () => done.push('healed') > 0 }
  const refusals = new Refusals(deps as unknown as StrongDeps, healing as unknown as Healing)
  try {
    if (refusals.attempt(operation)) done.push('succeeded')
  } catch {
    done.push('stopped')
  }
  if (refusals.refuses(1) && refusals.isPausing) done.push('refusing')
  return done.join(', ')
}

function backlogThatFails(error: unknown): LogBacklog {
  const options = {
    bytesMax: 1,
    encryption: undefined,
    runtime: realRuntime,
    wake() {},
    onUnreadable() {},
    journal: undefined!,
    copiesRecords: () => true,
  }
  const backlog = new LogBacklog({ ...options, directory: '/nonexistent/backlog' }, () => Promise.reject(error))
  backlog.copy([], 1)
  return backlog
}

describe.each(Object.entries(expected) as [ErrorCode, Treatment][])('%s', (code, treatment) => {
  const error = new CaskadeError(code, 'injected')
  const fail = (): never => {
    throw error
  }
  const isTransient = treatment === 'full' || treatment === 'exhausted'
  const reaction = treatment === 'stop' ? 'stopped' : treatment === 'heal' ? 'healed' : 'reported, refusing'

  test(`is treated as "${treatment}" in the record store and the journal`, async () => {
    expect([treatmentOf(error), isShortage(error)]).toEqual([treatment, isTransient])
    const { store, storage, faults, failures } = await strongDisk()
    const append = () => storage.append(0, { number: 0, term: 0 }, entryOf('new'), 0)
    const offset = append()
    store.apply(0, 1, entryOf('old'))
    const { lsn } = storage
    const put = vi.spyOn(store.records, 'putFrom').mockImplementation(fail)
    Object.assign(faults, { append: fail, extend: fail, read: fail, rotate: fail, dropBefore: fail })
    const operations = [
      () => store.apply(0, 2, entryOf('new')),
      () => store.restore(entryOf('new').writes),
      append,
      () => storage.read(offset),
      () => storage.trimBefore(offset),
    ]
    expect(operations.map((operation) => reactionTo(store, operation))).toEqual(operations.map(() => reaction))
    expect([String(Buffer.from(store.records.getSync(key)!)), store.sequence, storage.lsn]).toEqual(['old', 1, lsn])
    // A shortage must not keep the records that are already appended from being committed.
    expect(reactionTo(store, () => storage.commit())).toBe(isTransient ? 'succeeded' : reaction)

    put.mockRestore()
    for (const name of Object.keys(faults)) delete faults[name]
    expect(reactionTo(store, () => store.apply(0, 2, entryOf('new')))).toBe('succeeded')
    expect(reactionTo(store, append)).toBe('succeeded')

    // A failed fsync stops the member, whatever its code is.
    faults.sync = () => Promise.reject(error)
    vi.spyOn(store.records, 'sync').mockRejectedValueOnce(error)
    storage.sync()
    store.sync()
    await new Promise(setImmediate)
    delete faults.sync
    expect(failures).toEqual([error, error])
    expect(store.durableTicket).toBeLessThan(store.ticket)
  })

  test(`is treated as "${treatment}" in the state store`, async () => {
    const engine = await openInline(newDisk(), { durability: 'sync' })
    onTestFinished(() => engine.close())
    const failures: unknown[] = []
    const onSyncFailed = (failure: unknown): void => void failures.push(failure)
    const state = new EngineReplicaStore(engine, { onDurable: () => {}, onSyncFailed })
    state.put(0, key, Buffer.from('old'))
    const spies = (['putFrom', 'putReserved', 'deleteFrom', 'deleteRangeSync', 'prepareScan'] as const).map((name) =>
      vi.spyOn(engine, name).mockImplementation(fail),
    )
    const writes = [
      () => state.put(0, key, key),
      () => state.putMeta('vote', key),
      () => state.remove(0, key),
      () => state.dropPartition(0),
    ]
    if (treatment === 'stop') {
      for (const call of [...writes, () => state.prepareScan()]) expect(() => storeErrorOf(call)).toThrow(error)
      expect(() => statusOf(error)).toThrow(error)
    } else {
      expect(writes.map(storeErrorOf)).toEqual(writes.map(() => code))
      expect([state.prepareScan(), statusOf(error)]).toEqual([true, statuses[treatment]])
    }
    expect([String(Buffer.from(state.get(0, key)!)), state.ticket]).toEqual(['old', 1])
    for (const spy of spies) spy.mockRestore()

    vi.spyOn(engine, 'durable').mockRejectedValueOnce(error)
    vi.spyOn(engine, 'sync').mockRejectedValueOnce(error)
    state.sync()
    healthSources(engine, onSyncFailed).stateSync!.sync()
    await new Promise(setImmediate)
    expect([failures, state.durableTicket]).toEqual([[error, error], 0])
  })

  test("in the backlog's background work does not stop the member", async () => {
    const backlog = backlogThatFails(error)
    await backlog.close()
    expect(storeErrorOf(() => backlog.copied())).toBe(treatment === 'stop' ? 'CASKADE_IO' : code)
  })
})

test.each([undefined, null, 'text', new TypeError('a bug'), { code: 'EMFILE' }, { code: 'toString' }])(
  'an error without a code of the engine stops the member: %j',
  (error) => {
    expect(treatmentOf(error)).toBe('stop')
  },
)

test('a broken invariant of the backlog is not relabelled as a failure of the disk', async () => {
  const error = new InvariantError('a rule must hold')
  const backlog = backlogThatFails(error)
  await backlog.close()
  expect(() => storeErrorOf(() => backlog.copied())).toThrow(error)
})

test.each(['CASKADE_EXHAUSTED', 'CASKADE_IO'] as const)(
  'after %s, new values are kept out of the journal only during a shortage',
  (code) => {
    const error = new CaskadeError(code, 'injected')
    const now = { monotonicMs: 1000 }
    const deps = { now, config: { retryMs: 100 }, store: { fullError() {} }, sink: { storageFailed() {} } }
    const refusals = new Refusals(deps as unknown as StrongDeps, {} as Healing)
    refusals.onError(error)
    const errors = [1000, 1299, 1300].map((monotonicMs) => Object.assign(now, { monotonicMs }) && refusals.fullError())
    expect(errors).toEqual(code === 'CASKADE_EXHAUSTED' ? [error, error, undefined] : [undefined, undefined, undefined])
  },
)
