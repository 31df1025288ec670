import type { Now } from '../../port/now.js'
import { isAlive, type MultiMasterDeps } from '../replication/multi-master-deps.js'
import { clientKeyOf } from '../replication/stored-key.js'
import { PullFindings } from './deleted-value-remover.js'
import type { PullScheduler, PullSource } from './pull-scheduler.js'
import { otherReplicas } from './replica-poll.js'

/**
 * Maximum attempts to scrub one partition. An attempt fails after 5 seconds without progress, and building the first
 * hash tree of a large partition may take longer.
 */
const triesMax = 12
const retryMs = 250

/** A partition in which this node had values that other replicas have deleted. */
export interface ReplicaDifference {
  readonly partition: number
  /**
   * Number of keys whose resurrected values were removed. `undecided` is the number of keys with a value that was kept,
   * because only some replicas confirm its deletion. See `PullFindings`.
   */
  readonly removed: number
  readonly undecided: number
  /** The first few affected keys, as Latin-1 text. */
  readonly keys: readonly string[]
}

/** The progress and findings of one node's scrub. This is plain data, because it is sent as JSON. */
export interface ReplicaScrubProgress {
  isDone: boolean
  readonly differences: ReplicaDifference[]
  /** Partitions that could not be compared with all other replicas. */
  readonly unchecked: number[]
}

/**
 * This node's share of a cluster-wide scrub of the multi-master buckets. It pulls one partition at a time from all
 * other replicas, and records resurrected values.
 */
export class ReplicaScrub {
  readonly progress: ReplicaScrubProgress = { isDone: false, differences: [], unchecked: [] }
  wakeAtMs = 0
  readonly #deps: MultiMasterDeps
  readonly #pulls: PullScheduler
  #partition = 0
  #tries = 0
  #findings = new PullFindings()

  constructor(deps: MultiMasterDeps, pulls: PullScheduler) {
    this.#deps = deps
    this.#pulls = pulls
  }

  onTimer({ monotonicMs }: Now): void {
    if (monotonicMs < this.wakeAtMs) return
    this.wakeAtMs = Number.POSITIVE_INFINITY
    this.progress.isDone = this.#partition >= this.#deps.routes.topology.partitions
    if (this.progress.isDone) return
    const from = this.#sources()
    const liveSources = from.filter(({ member }) => isAlive(this.#deps, member))
    // `undecided` counts the keys with a value whose deletion only some replicas confirm. Reset it, because a retry of
    // the partition would count the same keys again.
    this.#findings.undecided = 0
    const onDone = (isComplete: boolean): void => {
      if (isComplete || ++this.#tries >= triesMax) this.#next(isComplete && liveSources.length === from.length)
      else this.wakeAtMs = monotonicMs + retryMs
    }
    this.#pulls.pull(this.#partition, liveSources, 'scrub', onDone, this.#findings)
  }

  /**
   * Returns the replicas to compare the current partition with. A node to which the partition is still being copied is
   * skipped. If this node is such a node, it compares nothing.
   */
  #sources(): PullSource[] {
    const { routes, self } = this.#deps
    return this.#pulls.sourcesOf(this.#partition).filter(({ n, member }) => {
      const route = routes.route(this.#partition, n)
      return otherReplicas(route, self).includes(member) && otherReplicas(route, member).includes(self)
    })
  }

  #next(isChecked: boolean): void {
    const partition = this.#partition++
    const { removed, undecided, keys } = this.#findings
    const texts = new Set(keys.map((key) => Buffer.from(clientKeyOf(key)).toString('latin1')))
    if (removed + undecided > 0) this.progress.differences.push({ partition, removed, undecided, keys: [...texts] })
    if (!isChecked) this.progress.unchecked.push(partition)
    this.#findings = new PullFindings()
    this.#tries = 0
    this.wakeAtMs = 0
  }
}
