import { Buffer } from 'node:buffer'
import {
  type CatalogUser,
  type ClockSteps,
  historyOf,
  type Store,
  type StoreHistory,
  type StoreIndexes,
} from '@caskade/engine'
import { inTurns, offsetOf, realRuntime, recordIs, visitRecords, withoutUsers } from '@caskade/engine/internal'
import { type BackupRecord, bytesOfRecord, encodeRecords, recordOf } from './backup-record-format.js'
import { codeOf } from './errors.js'
import { listedFraction } from './listed-fraction.js'
import type { DatabaseSettings } from './repository.js'
import { loginsOf } from './users-format.js'

/** A database as returned by `open()` of the `caskade` package, for a directory or a URL. */
export interface Database {
  close(): Promise<void>
}

interface CallOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** Returns call options with a timeout long enough to outlast a leader change. */
export const callOptionsWith = (signal: AbortSignal | undefined): CallOptions => ({
  timeoutMs: 60_000,
  ...(signal && { signal }),
})

/** The subset of `Client` from `@caskade/client` that backups use. */
export interface RawClient {
  history(call: CallOptions): StoreHistory
  indexes(call: CallOptions): StoreIndexes
  rawCommand(
    args: readonly (string | number | Uint8Array)[] | Uint8Array,
    call: CallOptions,
    slot?: number,
  ): Promise<unknown>
  rawLeaders(): number[]
  rawReadsMultiMaster?(): boolean
  /** Absent in release 0.6.0. */
  rawConnect?(greeting: readonly string[], call: CallOptions): Promise<RawClient & Database>
}

export interface DumpPage {
  /** An encoded list of records. Records outside multi-master buckets are in ascending key order. */
  readonly records: Uint8Array
  /** Key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

/**
 * The status that a running backup reports to the database. Times are in milliseconds since the epoch, and 0 means
 * none.
 */
export interface BackupState {
  /** Time of the newest recovery point that the backup can restore. */
  readonly restorableAt: number
  /** Time of the last successful test restore. */
  readonly provenAt: number
  /** Time up to which the backup includes writes to multi-master buckets. Absent if there are no such buckets. */
  readonly multiMasterAt?: number | undefined
  /** Number of nodes that were unreachable at `multiMasterAt`, if any. */
  readonly unreachableNodes?: number | undefined
  /** Error messages of the backup's tasks, such as uploading or pruning, that are currently failing. */
  readonly problems: readonly string[]
  /** Number of failures since this `backup` call started. */
  readonly failures: number
  readonly lastFailure?: { readonly at: number; readonly reason: string } | undefined
}

/** The interface through which a backup reads an embedded or remote database. */
export interface Source {
  readonly history: StoreHistory
  /**
   * Returns the clock plus the database's offset as of the last `settings`, in milliseconds. The database's timestamps
   * are checked against it.
   */
  clockMs(): number
  settings(): Promise<DatabaseSettings & { readonly isCluster?: boolean; readonly clockSteps?: ClockSteps }>
  /** Rejects with `CASKADE_FORBIDDEN` if the backup's user may not read users. */
  users(): Promise<readonly CatalogUser[]>
  /** With `isOrdered`, multi-master keys are in key order too. */
  dump(after: Uint8Array, isOrdered?: boolean): Promise<DumpPage>
  /**
   * Estimates the progress, from 0 to 1, of a scan that has reached the key `after`. Multi-master records are not
   * counted. Resolves to `undefined` if the database gives no estimate.
   */
  fractionAt(after: Uint8Array): Promise<number | undefined>
  /** Calls for reading leaders in parallel. Absent for an embedded database. */
  readonly cluster?: {
    /** Returns the leader of each partition, or an empty array for a standalone node. */
    leaders(): number[]
    /** Sends `CASKADE.DUMP` with these arguments, to the slot's leader if that node is reachable. */
    dump(slot: number, args: readonly (string | Uint8Array)[]): Promise<DumpPage>
  }
  /** Sends the backup's status to the database, whose nodes expose it in their metrics. */
  report(state: BackupState): Promise<void>
}

const pageBytes = 1 << 20

export function clientOf(database: Database): RawClient | undefined {
  const client =
    'rawCommand' in database ? (database as unknown as RawClient) : (database as { rawClient?: RawClient }).rawClient
  // Such a client would silently skip multi-master changes.
  if (client !== undefined && client.rawReadsMultiMaster === undefined)
    throw new TypeError('the package "caskade" or "@caskade/client" is too old for "@caskade/backup": update it')
  return client
}

export function sourceOf(database: Database, signal: AbortSignal | undefined): Source {
  const isObject = typeof database === 'object' && database !== null
  const client = isObject ? clientOf(database) : undefined
  if (client !== undefined) return clientSource(client, signal)
  const store = isObject ? (database as { rawStore?: Store }).rawStore : undefined
  if (store !== undefined) return storeSource(store)
  throw new TypeError('the source of a backup must be a database that was opened with the package "caskade"')
}

export function clientSource(client: RawClient, signal: AbortSignal | undefined): Source {
  const call = callOptionsWith(signal)
  const clock = { offsetMs: 0 }
  async function dump(slot: number | undefined, args: readonly (string | Uint8Array)[]): Promise<DumpPage> {
    const [last, records] = (await client.rawCommand(['CASKADE.DUMP', ...args], call, slot)) as [Buffer, Buffer]
    return { records, last: last.length === 0 ? undefined : Buffer.from(last) }
  }
  return {
    history: client.history(call),
    clockMs: () => Date.now() + clock.offsetMs,
    async settings() {
      const ask = (known: string) => client.rawCommand(['CASKADE.BACKUP', 'SETTINGS', known], call)
      // Nodes of 0.6.0 do not know MOVES.
      const reply = await ask('NESTED').catch((error: unknown) =>
        codeOf(error) === 'CASKADE_UPGRADE_NEEDED' ? ask('MOVES') : Promise.reject(error),
      )
      const settings = JSON.parse(String(reply))
      clock.offsetMs = offsetOf(settings.clockSteps ?? [])
      return settings
    },
    users: async () => JSON.parse(String(await client.rawCommand(['CASKADE.BACKUP', 'USERS'], call))),
    dump: (after, isOrdered) => dump(undefined, isOrdered ? [after, 'ORDERED'] : [after]),
    fractionAt: (after) =>
      client.rawCommand(['CASKADE.DUMP', after, 'FRACTION'], call).then(
        (reply) => Number(String(reply)),
        () => undefined,
      ),
    cluster: { leaders: () => client.rawLeaders(), dump },
    async report({ restorableAt, provenAt, ...health }) {
      await client.rawCommand(['CASKADE.BACKUP', 'REPORT', restorableAt, provenAt, JSON.stringify(health)], call)
    },
  }
}

function storeSource(store: Store): Source {
  return {
    history: historyOf(store),
    clockMs: () => store.clock.now() - (store.clock.behindMs ?? 0),
    async settings() {
      const catalog = store.catalog?.value
      return {
        catalog: catalog && { ...withoutUsers(catalog)!, logins: loginsOf(catalog) },
        buckets: [],
        clockSteps: store.clock.steps,
      }
    },
    users: async () => store.catalog?.value?.users ?? [],
    async dump(after) {
      const records: BackupRecord[] = []
      let bytes = 0
      let last: Uint8Array | undefined
      const steps = visitRecords(store, after.length === 0 ? {} : { after }, (entry) => {
        if (!recordIs('copied', entry)) return true
        records.push(recordOf(entry))
        bytes += bytesOfRecord(records.at(-1)!)
        if (bytes >= pageBytes) last = entry.key
        return last === undefined
      })
      await realRuntime.nextTurn()
      await inTurns(realRuntime, steps)
      return { records: encodeRecords(records), last }
    },
    fractionAt: (after) => listedFraction(store, realRuntime, after),
    async report() {},
  }
}
