import { Buffer } from 'node:buffer'
import { historyOf, type Store, type StoreHistory, type StoreIndexes } from '@caskade/engine'
import { inTurns, realRuntime, recordIs, visitRecords, withoutUsers } from '@caskade/engine/internal'
import { type BackupRecord, bytesOfRecord, encodeRecords, recordOf } from './backup-record-format.js'
import { codeOf } from './errors.js'
import { listedFraction } from './listed-fraction.js'
import { argumentsOf } from './load-commands.js'
import type { DatabaseSettings } from './repository.js'

/** What `open()` of the package `caskade` has returned, for a directory or for a URL. */
export interface Database {
  close(): Promise<void>
}

interface CallOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
}

/** A request outlasts a change of leaders. */
export const callOptionsWith = (signal: AbortSignal | undefined): CallOptions => ({
  timeoutMs: 60_000,
  ...(signal && { signal }),
})

/** A part of `Client` of `@caskade/client`. */
export interface RawClient {
  history(call: CallOptions): StoreHistory
  indexes(call: CallOptions): StoreIndexes
  rawCommand(
    args: readonly (string | number | Uint8Array)[] | Uint8Array,
    call: CallOptions,
    slot?: number,
  ): Promise<unknown>
  rawLeaders(): number[]
}

export interface DumpPage {
  /** A list of records. Those of strong buckets ascend by their keys. */
  readonly records: Uint8Array
  /** The next page begins after it. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
}

/** Times are in milliseconds since 1970. 0: none. */
export interface BackupState {
  readonly restorableAt: number
  readonly provenAt: number
  /** Only with multi-master buckets: the backup has their writes up to this time. */
  readonly multiMasterAt?: number | undefined
  /** What does not work now. */
  readonly problems: readonly string[]
  /** Since the start of the runner. */
  readonly failures: number
  readonly lastFailure?: { readonly at: number; readonly reason: string } | undefined
}

/** A database, as backups read it. */
export interface Source {
  readonly history: StoreHistory
  /** The clock that the times of the database are compared with. */
  clockMs(): number
  settings(): Promise<DatabaseSettings & { readonly isCluster?: boolean }>
  dump(after: Uint8Array): Promise<DumpPage>
  /** About which part of the strong buckets a listing has passed at this key. `undefined`: the database does not tell. */
  fractionAt(after: Uint8Array): Promise<number | undefined>
  /** Absent for a directory. */
  readonly cluster?: {
    /** By partition. Empty for a node alone. */
    leaders(): number[]
    /** CASKADE.DUMP with these arguments, at the leader of the slot if that is reachable. */
    dump(slot: number, args: readonly (string | Uint8Array)[]): Promise<DumpPage>
  }
  /** For the metrics of its nodes. */
  report(state: BackupState): Promise<void>
}

const pageBytes = 1 << 20

export function clientOf(database: Database): RawClient | undefined {
  const client =
    'rawCommand' in database ? (database as unknown as RawClient) : (database as { rawClient?: RawClient }).rawClient
  return client !== undefined && client.rawLeaders === undefined ? adaptedClient(client) : client
}

/** The client of version 0.2 knows no leaders, and encodes commands itself. */
const adaptedClient = (client: RawClient): RawClient => ({
  history: (call) => client.history(call),
  indexes: (call) => client.indexes(call),
  rawCommand: (args, call) => client.rawCommand(args instanceof Uint8Array ? argumentsOf(args) : args, call),
  rawLeaders: () => [],
})

export function sourceOf(database: Database, signal: AbortSignal | undefined): Source {
  const isObject = typeof database === 'object' && database !== null
  const client = isObject ? clientOf(database) : undefined
  if (client !== undefined) return clientSource(client, signal)
  const store = isObject ? (database as { rawStore?: Store }).rawStore : undefined
  if (store !== undefined) return storeSource(store)
  throw new TypeError('a backup is made of what open() of the package caskade has returned')
}

export function clientSource(client: RawClient, signal: AbortSignal | undefined): Source {
  const call = callOptionsWith(signal)
  async function dump(slot: number | undefined, args: readonly (string | Uint8Array)[]): Promise<DumpPage> {
    const [last, records] = (await client.rawCommand(['CASKADE.DUMP', ...args], call, slot)) as [Buffer, Buffer]
    return { records, last: last.length === 0 ? undefined : Buffer.from(last) }
  }
  return {
    history: client.history(call),
    clockMs: () => Date.now(),
    settings: async () => JSON.parse(String(await client.rawCommand(['CASKADE.BACKUP', 'SETTINGS'], call))),
    dump: (after) => dump(undefined, [after]),
    fractionAt: (after) =>
      client.rawCommand(['CASKADE.DUMP', after, 'FRACTION'], call).then(
        (reply) => Number(String(reply)),
        () => undefined,
      ),
    cluster: { leaders: () => client.rawLeaders(), dump },
    async report({ restorableAt, provenAt, ...health }) {
      const args = ['CASKADE.BACKUP', 'REPORT', restorableAt, provenAt]
      if (health.failures + health.problems.length === 0 && health.multiMasterAt === undefined)
        return void (await client.rawCommand(args, call))
      await client.rawCommand([...args, JSON.stringify(health)], call).catch((error: unknown) => {
        // A node of the release before takes only the times.
        if (codeOf(error) === 'CASKADE_BAD_REQUEST') return client.rawCommand(args, call)
        throw error
      })
    },
  }
}

function storeSource(store: Store): Source {
  return {
    history: historyOf(store),
    clockMs: () => store.clock.now() - (store.clock.behindMs ?? 0),
    settings: async () => ({ catalog: withoutUsers(store.catalog?.value), buckets: [] }),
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
