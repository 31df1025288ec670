import { type Change, isChangeUnder, isDerivedChange, isOfCollection, versionMin } from '@caskade/engine'
import { type Cancel, every } from '@caskade/engine/internal'
import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { keyProblem } from '../../../keyspace/keys.js'
import type { Session } from '../../sessions/session.js'

type VersionedChange = Change & { readonly version: number }

/**
 * Maximum size of the changes buffered for one client. Its `ChangeCollector` stops if the client falls further behind.
 */
const collectedBytesMax = 16 << 20
/** Approximate size of a buffered change, excluding its key and value. */
const changeBytes = 200
/**
 * Interval at which a `ChangeCollector` checks its connection and the topology, and sends a waiting client an empty
 * reply.
 */
const checkEveryMs = 250

/**
 * Buffers the changes under one key prefix for one connection. CASKADE.WATCH creates the collector, and CASKADE.CHANGES
 * drains it with `take`. In a cluster, it collects only the changes of partitions that this node leads.
 *
 * The collector ends, and sets `endReason`, as soon as a change could be missed: when a partition's leader or replicas
 * change, the prefix moves into a multi-master bucket, the client reads too slowly, or the connection closes.
 */
export class ChangeCollector {
  endReason: string | undefined
  readonly prefix: Uint8Array
  readonly #session: Session
  /** Whether the client has left it to the node what happens with multi-master keys, instead of omitting them. */
  readonly #isAuto: boolean
  readonly #stop = new AbortController()
  readonly #cancelTimer: Cancel
  /**
   * Sum of all partitions' terms when this collector was created (see `#sumOfTerms`). A different sum later means that
   * a leader or replica set has changed. 0 on a standalone node.
   */
  readonly #terms: number
  /** Latest write version of each partition that this node leads. */
  readonly #versions = new Map<number, number>()
  /** Latest write version on a standalone node. */
  #latest: number
  #epoch: number | undefined
  /** The topology epoch in which the client was last told of the omitted buckets. */
  #reportedEpoch: number | undefined
  #collected: VersionedChange[] = []
  #wake: (() => void) | undefined

  constructor(session: Session, prefix: Uint8Array, isAuto: boolean) {
    this.#session = session
    this.#isAuto = isAuto
    this.prefix = prefix
    this.#cancelTimer = every(session.node.router.runtime, checkEveryMs, () => this.#check())
    this.#latest = session.node.store.catalog?.latest ?? 0
    this.#terms = this.#sumOfTerms()
    const { topology, strong } = session.node.localMember?.node ?? {}
    for (const [partition, configs] of topology?.rows.entries() ?? [])
      if (configs.at(-1)!.leader === strong!.self)
        this.#versions.set(partition, strong!.status(partition)?.appliedTime ?? 0)
    this.#collect(prefix).catch((error: Error) => this.#end(error.message))
  }

  /** Removes and returns the buffered changes. If there are none, waits up to `checkEveryMs` for one. */
  async take(): Promise<VersionedChange[]> {
    if (this.#collected.length === 0 && this.endReason === undefined)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    this.#session.setPendingBytes(0)
    return this.#collected.splice(0)
  }

  /** Returns the multi-master buckets under the prefix, if the client wants to know them and they may have changed. */
  takeOmittedBuckets(): MultiMasterBucket[] {
    if (!this.#isAuto || this.#reportedEpoch === this.#epoch) return []
    this.#reportedEpoch = this.#epoch
    return this.#session.node.router.history.omittedBuckets(this.prefix, undefined)
  }

  async #collect(prefix: Uint8Array): Promise<void> {
    const session = this.#session
    const { store, localMember } = session.node
    let beginsBatch = true
    for await (const change of store.changes(store.stats().sequence, { live: true, signal: this.#stop.signal })) {
      // Check the topology first: a node that hands off a partition deletes its records, and these deletions must not
      // be reported as changes.
      if (session.closed || localMember?.node.topology?.epoch !== this.#epoch) this.#check()
      if (session.pendingBytes > collectedBytesMax) this.#end('the client reads the changes too slowly')
      if (this.endReason !== undefined) return
      const version = this.#versionOf(change, beginsBatch)
      beginsBatch = change.batchEnd
      if (version !== undefined && isChangeUnder(change, prefix)) this.#add({ ...change, version })
    }
  }

  #add(change: VersionedChange): void {
    const key = change.type === 'deleteRange' ? change.range.gte! : change.key
    // Skip internal keys and keys of other databases, but keep any range deletion without an upper bound. The engine
    // splits such a deletion in two, to spare the internal records of the change history. The second part therefore
    // starts at an internal key, although it deletes client keys.
    if (keyProblem(0, key, 0, key.length) !== undefined && !(change.type === 'deleteRange' && !change.range.lt)) return
    const isHead = change.type === 'put' && isOfCollection(change.tag)
    this.#collected.push(isHead ? { ...change, value: new Uint8Array() } : change)
    const bytes = changeBytes + key.length + (change.type === 'put' ? change.value.length : 0)
    this.#session.setPendingBytes(this.#session.pendingBytes + bytes)
    this.#wakeSoon()
  }

  /**
   * Returns the record version to report with a change. Returns `undefined` if this node must not report the change: it
   * affects only internal records or, in a cluster, it is a range deletion or another node leads its partition.
   */
  #versionOf(change: Change, beginsBatch: boolean): number | undefined {
    if (isDerivedChange(change)) return undefined
    if (this.#terms === 0) {
      const guessed = this.#latest < versionMin ? change.sequence : this.#latest + Number(beginsBatch)
      this.#latest = change.type === 'put' ? change.version : guessed
      return this.#latest
    }
    if (change.type === 'deleteRange') return undefined
    const partition = this.#session.node.localMember!.partitionOf(change.key, 0, change.key.length)
    const latest = this.#versions.get(partition)
    if (latest === undefined) return undefined
    // The store keeps no version for a deletion, so derive one from the partition's latest version. It lies between the
    // versions of the writes before and after the deletion.
    const version = change.type === 'put' ? change.version : latest + Number(beginsBatch)
    this.#versions.set(partition, Math.max(latest, version))
    return version
  }

  /**
   * Returns a number that increases whenever a partition's leader or replicas change, or 0 on a standalone node. Also
   * updates `#epoch`.
   */
  #sumOfTerms(): number {
    const { topology } = this.#session.node.localMember?.node ?? {}
    this.#epoch = topology?.epoch
    return topology?.rows.reduce((sum, configs) => sum + configs.at(-1)!.term, 1) ?? 0
  }

  #check(): void {
    if (this.#session.closed) this.#end('the connection is closed')
    else if (this.#sumOfTerms() !== this.#terms) this.#end('the leader or the replicas of a partition have changed')
    else if (this.#session.node.router.history.enclosingBucket(this.prefix, this.#isAuto ? undefined : false))
      this.#end('the prefix now lies in a multi-master bucket')
    this.#wakeSoon()
  }

  /**
   * Wakes the waiting `take` at the end of the event loop turn, so that later changes of this turn join the same reply.
   */
  #wakeSoon(): void {
    if (this.#wake !== undefined) this.#session.node.router.runtime.soon(this.#wake)
    this.#wake = undefined
  }

  #end(reason: string): void {
    this.endReason ??= reason
    this.#cancelTimer?.()
    this.#stop.abort()
    this.#wakeSoon()
  }
}
