import { type Change, isDerivedChange, isOfCollection, versionMin } from '@caskade/engine'
import { type ChangeSubscription, futureChanges, WatcherTable } from '@caskade/engine/internal'
import { keyProblem } from '../../../keyspace/keys.js'
import type { Session } from '../../sessions/session.js'

export type VersionedChange = Change & { readonly version: number }

/** The watchers of one prefix on one connection. */
export interface Watcher {
  readonly prefix: Uint8Array
  onChange(change: VersionedChange, round: number): void
}

type Node = Session['node']

const current = new WeakMap<Node, LeaderChanges>()

/**
 * Reads a node's changes once for all its watchers, and hands each change to those whose prefix has it. In a cluster,
 * these are only the changes of partitions that the node leads.
 *
 * It ends, and tells its users why, as soon as a change could be missed: when a partition's leader or replicas change,
 * or the log has a gap. It stops with its last user.
 */
export class LeaderChanges {
  readonly watchers = new WatcherTable<Watcher>()
  readonly #node: Node
  readonly #subscription: ChangeSubscription
  readonly #users = new Set<(reason: string) => void>()
  /**
   * Sum of all partitions' terms at the start (see `#sumOfTerms`). A different sum later means that a leader or replica
   * set has changed. 0 on a standalone node.
   */
  readonly #terms: number
  /** Latest write version of each partition that this node leads. */
  readonly #versions = new Map<number, number>()
  /** Latest write version on a standalone node. */
  #latest: number
  #epoch: number | undefined
  #beginsBatch = true

  /** Returns the node's running instance, or a new one. The caller must later `leave` it with the same `onEnd`. */
  static join(node: Node, onEnd: (reason: string) => void): LeaderChanges {
    current.get(node)?.catchUp()
    const changes = current.get(node) ?? new LeaderChanges(node)
    current.set(node, changes)
    changes.#users.add(onEnd)
    return changes
  }

  private constructor(node: Node) {
    this.#node = node
    this.#latest = node.store.catalog?.latest ?? 0
    this.#terms = this.#sumOfTerms()
    const { topology, strong } = node.localMember?.node ?? {}
    for (const [partition, configs] of topology?.rows.entries() ?? [])
      if (configs.at(-1)!.leader === strong!.self)
        this.#versions.set(partition, strong!.status(partition)?.appliedTime ?? 0)
    this.#subscription = futureChanges(node.store).subscribe({
      onChange: (change, round) => this.#distribute(change, round),
      onEnd: (error) => this.#end((error as Error).message),
    })
  }

  leave(onEnd: (reason: string) => void): void {
    this.#users.delete(onEnd)
    if (this.#users.size === 0) this.#end('')
  }

  /** Distributes the changes so far, so that a new watcher gets only later ones. Ends if the leaders have changed. */
  catchUp(): void {
    this.#checkTerms()
    this.#subscription.drain()
  }

  #distribute(change: Change, round: number): void {
    // Check the topology first: a node that hands off a partition deletes its records, and these deletions must not be
    // reported as changes.
    if (!this.#checkTerms()) return
    const version = this.#versionOf(change)
    this.#beginsBatch = change.batchEnd
    const watchers = version === undefined ? [] : this.watchers.of(change)
    if (watchers.length === 0 || isHidden(change)) return
    const isHead = change.type === 'put' && isOfCollection(change.tag)
    const versioned = { ...change, version: version!, ...(isHead && { value: new Uint8Array() }) }
    for (const watcher of watchers) watcher.onChange(versioned, round)
  }

  /**
   * Returns the record version to report with a change. Returns `undefined` if this node must not report the change: it
   * affects only internal records or, in a cluster, it is a range deletion or another node leads its partition.
   */
  #versionOf(change: Change): number | undefined {
    if (isDerivedChange(change)) return undefined
    if (this.#terms === 0) {
      const guessed = this.#latest < versionMin ? change.sequence : this.#latest + Number(this.#beginsBatch)
      this.#latest = change.type === 'put' ? change.version : guessed
      return this.#latest
    }
    if (change.type === 'deleteRange') return undefined
    const partition = this.#node.localMember!.partitionOf(change.key, 0, change.key.length)
    const latest = this.#versions.get(partition)
    if (latest === undefined) return undefined
    // The store keeps no version for a deletion, so derive one from the partition's latest version. It lies between the
    // versions of the writes before and after the deletion.
    const version = change.type === 'put' ? change.version : latest + Number(this.#beginsBatch)
    this.#versions.set(partition, Math.max(latest, version))
    return version
  }

  /** Ends, and returns false, if the leaders or replicas have changed. */
  #checkTerms(): boolean {
    if (this.#node.localMember?.node.topology?.epoch === this.#epoch || this.#sumOfTerms() === this.#terms) return true
    this.#end('the leader or the replicas of a partition have changed')
    return false
  }

  /**
   * Returns a number that increases whenever a partition's leader or replicas change, or 0 on a standalone node. Also
   * updates `#epoch`.
   */
  #sumOfTerms(): number {
    const { topology } = this.#node.localMember?.node ?? {}
    this.#epoch = topology?.epoch
    return topology?.rows.reduce((sum, configs) => sum + configs.at(-1)!.term, 1) ?? 0
  }

  #end(reason: string): void {
    if (current.get(this.#node) !== this) return
    current.delete(this.#node)
    this.#subscription.stop()
    for (const onEnd of this.#users) onEnd(reason)
  }
}

/**
 * Whether a change concerns only internal keys or those of other databases. A range deletion without an upper bound
 * never does: the engine splits such a deletion in two, to spare the internal records of the change history, so the
 * second part starts at an internal key, although it deletes client keys.
 */
function isHidden(change: Change): boolean {
  if (change.type === 'deleteRange' && !change.range.lt) return false
  const key = change.type === 'deleteRange' ? change.range.gte! : change.key
  return keyProblem(0, key, 0, key.length) !== undefined
}
