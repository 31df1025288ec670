import { notLent, type PartitionStore } from '../strong/journal/command-view.js'
import { WriteCursor, WriteListBuilder } from '../strong/journal/write-list.js'
import { nameOf } from '../strong/transactions/fetched-records.js'
import type { LargeJob, LargeRunner, RecordRequest, RecordResponse } from '../strong/transactions/large-run.js'
import { type LargeRules, runLarge } from '../strong/transactions/large-store.js'

export interface ReplayingOptions extends Pick<LargeRunner, 'keysOf'> {
  readonly rules: LargeRules
  run(store: PartitionStore, job: LargeJob): Uint8Array
  /** Schedules `action` after the simulated time that one execution of the command takes. */
  later(action: () => void): void
  committed?(): void
}

const nameIn = ({ kind }: RecordRequest, key: Uint8Array): string => `${kind} ${nameOf(key)}`
const stopped = Symbol('the run waits for records')

/**
 * Creates a `LargeRunner`, which normally executes expensive commands on a worker thread, for single-threaded
 * simulations. Where the thread would block to fetch records, the execution is aborted, and is replayed from the start
 * once the records have arrived.
 */
export const replayingRunner = ({
  keysOf,
  rules,
  run,
  later,
  committed = () => {},
}: ReplayingOptions): LargeRunner => ({
  keysOf,
  begin(job, onEvent) {
    /** The records fetched so far, by key. Each is encoded as a write batch that contains a single put. */
    const known = new Map<string, Uint8Array>()
    /** The responses to the range scans that the command has requested so far, by key range. */
    const pages = new Map<string, RecordResponse>()
    const builder = new WriteListBuilder()
    let missed: RecordRequest | undefined
    let isRunning = false
    const fetch = (request: RecordRequest): RecordResponse => {
      const lists = request.keys.map((key) => known.get(nameIn(request, key)))
      const count = lists.includes(undefined) ? lists.indexOf(undefined) : lists.length
      const page = pages.get(JSON.stringify(request.range))
      if (request.kind === 'listing' && page === undefined) missed ??= request
      if (request.kind === 'pages' ? count === 0 : count < lists.length)
        missed ??= { ...request, keys: request.keys.map((key) => Buffer.from(key)) }
      if (missed !== undefined) throw isRunning ? notLent : stopped
      return page ?? { count, lists: lists.slice(0, count) as Uint8Array[] }
    }
    const runCommand = (store: PartitionStore): Uint8Array => {
      isRunning = true
      try {
        return run(store, job)
      } finally {
        isRunning = false
      }
    }
    const replay = (): void => {
      missed = undefined
      try {
        const result = runLarge(job, rules, fetch, runCommand)
        onEvent(missed ?? result)
      } catch (error) {
        if (error !== stopped) throw error
        onEvent(missed!)
      }
    }
    const supply = ({ count, lists, last }: RecordResponse): void => {
      if (missed!.kind === 'listing') pages.set(JSON.stringify(missed!.range), { count, lists, last })
      for (const key of missed!.keys.slice(0, count)) known.set(nameIn(missed!, key), new Uint8Array())
      for (const list of lists)
        for (const cursor = new WriteCursor().begin(list); cursor.next();) {
          const { bytes, keyStart, keyEnd, valueStart, valueEnd, expiresAt, tag, stamp } = cursor
          builder.put(bytes, keyStart, keyEnd, bytes, valueStart, valueEnd, expiresAt, tag, stamp)
          known.set(nameIn(missed!, bytes.subarray(keyStart, keyEnd)), builder.take())
        }
      later(replay)
    }
    later(replay)
    return { supply, committed, end() {} }
  },
})
