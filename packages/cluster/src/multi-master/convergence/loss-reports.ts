import type { Bucket } from '../../port/topology.js'
import type { MultiMasterDeps } from '../replication/multi-master-deps.js'

/** Reports that acknowledged multi-master writes may be lost: in the log, in the status, and to the readers of changes. */
export class LossReports {
  readonly #deps: Pick<MultiMasterDeps, 'sink' | 'local'>
  /** For each partition with a permanent loss, the numbers of the buckets that it concerns. */
  readonly #lost = new Map<number, Set<number>>()

  constructor(deps: Pick<MultiMasterDeps, 'sink' | 'local'>) {
    this.#deps = deps
  }

  /** The partitions in which this process has reported a permanent loss. */
  get partitions(): Iterable<number> {
    return this.#lost.keys()
  }

  /** Logs a loss that the return of a replica would undo. */
  warn(partition: number, reason: string): void {
    this.#deps.sink.event('writes-may-be-lost', { partition, reason })
  }

  /** Logs a loss, and resets the change streams of these buckets. */
  announce(partition: number, buckets: readonly Bucket[], reason: string): void {
    this.warn(partition, reason)
    this.#deps.local.marks?.reset(buckets.map(({ number }) => number))
  }

  /** Counts a loss as permanent. */
  keep(partition: number, buckets: readonly Bucket[]): void {
    const known = this.#lost.getOrInsertComputed(partition, () => new Set())
    for (const { number } of buckets) known.add(number)
  }

  /** Announces a permanent loss in those of the buckets in which none is known yet. */
  report(partition: number, buckets: readonly Bucket[], reason: string): void {
    const added = buckets.filter(({ number }) => this.#lost.get(partition)?.has(number) !== true)
    if (added.length === 0) return
    this.keep(partition, added)
    this.announce(partition, added, reason)
  }
}
