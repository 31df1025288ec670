import { type Change, isChangeUnder, isDerivedChange, isOfCollection, versionMin } from '@caskade/engine'
import { type Cancel, every } from '@caskade/engine/internal'
import { keyProblem } from '../../../keyspace/keys.js'
import type { Session } from '../../sessions/session.js'

type VersionedChange = Change & { readonly version: number }

/** How far a client may be behind. */
const collectedBytesMax = 16 << 20
/** Roughly what a change takes besides key and value. */
const changeBytes = 200
/** A waiting client hears so often that nothing has happened. */
const checkEveryMs = 250

/**
 * Collects the changes of the partitions that this node leads, for one connection. It ends when one could be missed: see
 * `endReason`.
 */
export class ChangeCollector {
  endReason: string | undefined
  readonly prefix: Uint8Array
  readonly #session: Session
  readonly #stop = new AbortController()
  readonly #cancelTimer: Cancel
  readonly #terms: number
  /** For each partition that this node leads: the version of its latest write. */
  readonly #versions = new Map<number, number>()
  /** The same of a node alone. */
  #latest: number
  #epoch: number | undefined
  #collected: VersionedChange[] = []
  #wake: (() => void) | undefined

  constructor(session: Session, prefix: Uint8Array) {
    this.#session = session
    this.prefix = prefix
    this.#cancelTimer = every(session.node.router.runtime, checkEveryMs, () => this.#check())
    this.#latest = session.node.store.catalog?.latest ?? 0
    this.#terms = this.#sumOfTerms()
    const { topology, strong } = session.node.partitions?.node ?? {}
    for (const [partition, configs] of topology?.rows.entries() ?? [])
      if (configs.at(-1)!.leader === strong!.self)
        this.#versions.set(partition, strong!.status(partition)?.appliedTime ?? 0)
    this.#collect(prefix).catch((error: Error) => this.#end(error.message))
  }

  /** Waits a while if there are none. */
  async take(): Promise<VersionedChange[]> {
    if (this.#collected.length === 0 && this.endReason === undefined)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    this.#session.setPendingBytes(0)
    return this.#collected.splice(0)
  }

  async #collect(prefix: Uint8Array): Promise<void> {
    const session = this.#session
    const { store, partitions } = session.node
    let beginsBatch = true
    for await (const change of store.changes(store.stats().sequence, { live: true, signal: this.#stop.signal })) {
      // A node that gives a partition away deletes its records, which is no change.
      if (session.closed || partitions?.node.topology?.epoch !== this.#epoch) this.#check()
      if (session.pendingBytes > collectedBytesMax) this.#end('the changes are read too slowly')
      if (this.endReason !== undefined) return
      const version = this.#versionOf(change, beginsBatch)
      beginsBatch = change.batchEnd
      if (version !== undefined && isChangeUnder(change, prefix)) this.#add({ ...change, version })
    }
  }

  #add(change: VersionedChange): void {
    const key = change.type === 'deleteRange' ? change.range.gte! : change.key
    // Of another database, or hidden. A deleted range that keeps the history goes on behind it.
    if (keyProblem(0, key, 0, key.length) !== undefined && !(change.type === 'deleteRange' && !change.range.lt)) return
    const isHead = change.type === 'put' && isOfCollection(change.tag)
    this.#collected.push(isHead ? { ...change, value: new Uint8Array() } : change)
    const bytes = changeBytes + key.length + (change.type === 'put' ? change.value.length : 0)
    this.#session.setPendingBytes(this.#session.pendingBytes + bytes)
    this.#wakeSoon()
  }

  /** `undefined`: another node tells this change. */
  #versionOf(change: Change, beginsBatch: boolean): number | undefined {
    if (isDerivedChange(change)) return undefined
    if (this.#terms === 0) {
      const guessed = this.#latest < versionMin ? change.sequence : this.#latest + Number(beginsBatch)
      this.#latest = change.type === 'put' ? change.version : guessed
      return this.#latest
    }
    if (change.type === 'deleteRange') return undefined
    const partition = this.#session.node.partitions!.of(change.key, 0, change.key.length)
    const latest = this.#versions.get(partition)
    if (latest === undefined) return undefined
    // The store keeps no version of a deletion. This one lies between those of earlier and of later entries.
    const version = change.type === 'put' ? change.version : latest + Number(beginsBatch)
    this.#versions.set(partition, Math.max(latest, version))
    return version
  }

  /** It rises with each change of a leader or of owners. 0: the node is alone. */
  #sumOfTerms(): number {
    const { topology } = this.#session.node.partitions?.node ?? {}
    this.#epoch = topology?.epoch
    return topology?.rows.reduce((sum, configs) => sum + configs.at(-1)!.term, 1) ?? 0
  }

  #check(): void {
    if (this.#session.closed) this.#end('the connection is closed')
    else if (this.#sumOfTerms() !== this.#terms) this.#end('a partition has got another leader or other owners')
    this.#wakeSoon()
  }

  /** Later changes of this turn go into the same reply. */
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
