import type { ReplicaDifference } from '@caskade/cluster/internal'
import { escaped, sleepUnless, type TaskRound } from '@caskade/engine/internal'
import type { FileProgress } from './file-check.js'
import { ReplicaComparison, type ReplicaComparisonOptions } from './replica-comparison.js'
import { type Difference, ReplicaRepair, reportedKeysMax } from './replica-repair.js'
import type { ScrubReport } from './scrub-schema.js'
import { scrubSummary } from './scrub-summary.js'

export interface ScrubRunOptions extends ReplicaComparisonOptions {
  /**
   * Returns the members that take part in the scrub. This includes dead members, unless they have been down for longer
   * than the re-replication delay.
   */
  readonly nodes: () => readonly number[]
  /** Whether this is a background scrub, which uses little CPU time and waits much longer for unresponsive nodes. */
  readonly isPaced: boolean
  /**
   * The key after which to resume. If it is set, an earlier run has already verified the files and compared the
   * replicas up to it.
   */
  readonly after?: string | undefined
  readonly onCompared?: (upTo: string) => void
  readonly onDifference: (difference: Difference) => void
  readonly round: TaskRound
}

/** Stop waiting for repairs after this long without progress. */
const healingTimeoutMs = 30_000
/** Number of attempts before a manual scrub skips an unresponsive node or an unreadable partition. */
const triesMax = 5
/**
 * Number of attempts before a background scrub skips an unresponsive node or an unreadable partition. Together, the
 * attempts take more than an hour.
 */
const pacedTriesMax = 1000
/**
 * Once replicas are found to differ, the scrub divides its throttling pauses by this factor. Repairs start only after
 * the whole comparison has ended, so finishing sooner repairs them sooner.
 */
const speedupAfterDifference = 20

/**
 * One scrub of the entire cluster, on the coordinating node. `Scrub` creates an instance per run.
 *
 * All nodes first verify their checksums. Once any corruption has healed, the run compares the replicas of strong
 * partitions and then those of multi-master buckets, and waits for the resulting repairs. Nodes and partitions that
 * stay unavailable are skipped and reported as unchecked.
 */
export class ScrubRun {
  readonly #options: ScrubRunOptions
  /** Interval between polls and retries. */
  readonly #pollMs: number
  #step: ScrubReport['step'] = 'files'
  readonly #files = new Map<number, FileProgress>()
  readonly #repair: ReplicaRepair
  readonly #uncheckedNodes = new Set<number>()
  readonly #uncheckedPartitions = new Set<number>()
  #nodesWithBuckets: number[] = []
  #bucketDifferences: Difference[] = []
  #damagedNodes: number[] = []
  #nodesWithLosses: number[] = []
  #failure: string | undefined

  constructor(options: ScrubRunOptions, pollMs: number) {
    this.#options = options
    this.#pollMs = pollMs
    this.#repair = new ReplicaRepair(options)
  }

  get report(): ScrubReport {
    const files = [...this.#files]
    const sum = (read: (progress: FileProgress) => number) => files.reduce((total, [, each]) => total + read(each), 0)
    const bytes = sum(({ bytes }) => bytes)
    const { done: records, total } = this.#options.round
    const fraction =
      this.#step === 'files' ? bytes / (sum(({ bytesTotal }) => bytesTotal) || 1) : records / (total || 1)
    const failure = this.#failure ?? files.find(([, each]) => each.failure !== undefined)?.[1].failure
    const stats = {
      step: this.#step,
      done: this.#step === 'ended' ? 1 : Math.min(0.99, fraction),
      bytes,
      records,
      damage: files.flatMap(([node, { damage }]) => damage.map((message) => ({ node, message }))),
      differences: [...this.#repair.differences, ...this.#bucketDifferences],
      uncheckedNodes: [...this.#uncheckedNodes].sort((a, b) => a - b),
      uncheckedPartitions: this.#uncheckedPartitions.size,
      damagedNodes: this.#damagedNodes,
      ...(this.#nodesWithLosses.length > 0 && { nodesWithLosses: this.#nodesWithLosses }),
      ...(failure !== undefined && { failure }),
    }
    return { summary: scrubSummary(stats), ...stats }
  }

  /** Runs the scrub. If it fails, the error is both thrown and recorded in `report`. */
  async run(): Promise<void> {
    const { after, nodes, partitionConfigs, runtime } = this.#options
    const id = runtime.uniqueName()
    try {
      if (after === undefined) await Promise.all(nodes().map((node) => this.#checkFiles(node, id)))
      await this.#awaitHealing()
      if (partitionConfigs().length === 0) return
      await this.#compareReplicas(after ?? '')
      await this.#compareBuckets(id)
      await this.#awaitHealing()
    } catch (error) {
      this.#failure = (error as Error).message
      throw error
    } finally {
      this.#step = 'ended'
    }
  }

  async #pause(): Promise<void> {
    const { runtime, round } = this.#options
    await sleepUnless(runtime, this.#pollMs, round.signal)
    await round.pause(0)
  }

  #checkFiles(node: number, id: string): Promise<void> {
    const { callNode, isPaced } = this.#options
    return this.#untilDone(node, async () => {
      const progress = await callNode(node, 'files', { id, isPaced })
      if (progress !== undefined) this.#files.set(node, { ...progress })
      return progress
    })
  }

  /** Makes all nodes compare their multi-master records concurrently, and collects the differences. */
  async #compareBuckets(id: string): Promise<void> {
    const { callNode, onDifference } = this.#options
    const differencesByNode = new Map<number, readonly ReplicaDifference[]>()
    const compare = async (node: number) => {
      const progress = await callNode(node, 'buckets', { id })
      if (progress !== undefined) differencesByNode.set(node, progress.differences)
      for (const partition of progress?.unchecked ?? []) this.#uncheckedPartitions.add(partition)
      return progress
    }
    await Promise.all(this.#nodesWithBuckets.map((node) => this.#untilDone(node, () => compare(node))))
    this.#bucketDifferences = bucketDifferences(differencesByNode)
    for (const difference of this.#bucketDifferences) onDifference(difference)
  }

  async #untilDone(node: number, poll: () => Promise<{ readonly isDone: boolean } | undefined>): Promise<void> {
    const { nodes, isPaced } = this.#options
    for (let missedPolls = 0; nodes().includes(node); await this.#pause()) {
      const progress = await poll()
      if (progress?.isDone === true) return
      missedPolls = progress === undefined ? missedPolls + 1 : 0
      if (missedPolls < (isPaced ? pacedTriesMax : triesMax)) continue
      this.#uncheckedNodes.add(node)
      return
    }
  }

  async #awaitHealing(): Promise<void> {
    const { callNode, nodes, partitionConfigs } = this.#options
    this.#step = 'healing'
    let [lastLeft, sinceMs] = [Number.POSITIVE_INFINITY, 0]
    for (; ; await this.#pause()) {
      const all = await Promise.all(nodes().map(async (node) => ({ node, ...(await callNode(node, 'health', {})) })))
      // A standalone node has no other replica from which to repair its records.
      const cannotHeal = (node: number) =>
        partitionConfigs().length === 0 && this.#files.get(node)!.damage.length > (this.#files.get(node)!.healed ?? 0)
      // Whether this scrub has found corruption on the node earlier. If so, the node still counts as corrupt while it
      // does not respond.
      const wasDamaged = (node: number) =>
        this.#damagedNodes.includes(node) ||
        (this.#files.get(node)?.damage.length ?? 0) > 0 ||
        this.#repair.differences.some(({ nodes, isReplaced }) => isReplaced && nodes.includes(node))
      this.#damagedNodes = all
        .filter((each) => (each.healing ?? wasDamaged(each.node)) || each.hasLastingDamage || cannotHeal(each.node))
        .map(({ node }) => node)
      this.#nodesWithLosses = all.filter(({ hasLosses }) => hasLosses).map(({ node }) => node)
      this.#nodesWithBuckets = all.filter(({ hasBuckets }) => hasBuckets).map(({ node }) => node)
      this.#options.round.total = all.reduce((sum, { records = 0 }) => sum + records, 0)
      const left = all.reduce((sum, { healing = 0 }) => sum + healing, 0)
      if (left !== lastLeft) [lastLeft, sinceMs] = [left, this.#options.runtime.nowMs()]
      if (left === 0 || this.#options.runtime.nowMs() - sinceMs > healingTimeoutMs) return
    }
  }

  async #compareReplicas(start: string): Promise<void> {
    const { isPaced, round, onCompared, onDifference } = this.#options
    this.#step = 'copies'
    const comparison = new ReplicaComparison(this.#options)
    let hasDifference = false
    for (let after: string | undefined = start, tries = 1; after !== undefined; tries++) {
      const { upTo, records, workedMs, verdicts, unchecked } = await comparison.step(after, this.#uncheckedPartitions)
      await round.pause(hasDifference ? workedMs / speedupAfterDifference : workedMs)
      if (unchecked.length > 0 && tries < (isPaced ? pacedTriesMax : triesMax)) {
        await this.#pause()
        continue
      }
      for (const partition of unchecked) this.#uncheckedPartitions.add(partition)
      await this.#repair.record(verdicts)
      hasDifference ||= this.#repair.differences.length > 0
      round.done += records
      ;[after, tries] = [upTo, 0]
      // Once replicas differ, stop persisting how far the comparison has got. After a restart, the scrub then resumes
      // before the difference and finds it again.
      if (upTo !== undefined && !hasDifference) onCompared?.(upTo)
    }
    await this.#repair.replace(this.#uncheckedPartitions, onDifference)
  }
}

const undecidedMessage = 'some replicas have a value that others have deleted or lost'

/**
 * Merges the nodes' scrub findings for multi-master buckets into one difference per partition. Each node has already
 * removed the values whose deletion all other replicas confirm.
 */
function bucketDifferences(differencesByNode: ReadonlyMap<number, readonly ReplicaDifference[]>): Difference[] {
  const all = [...differencesByNode].flatMap(([node, differences]) => differences.map((each) => ({ ...each, node })))
  return [...new Set(all.map(({ partition }) => partition))].map((partition) => {
    const inPartition = all.filter((each) => each.partition === partition)
    // A key is `undecided` if one replica has a value that others have deleted or lost. Every node with that value
    // reports the key, so take the maximum over the nodes, because a sum would count the key repeatedly.
    const undecidedKeys = Math.max(...inPartition.map((each) => each.undecided))
    const keys = [...new Set(inPartition.flatMap((each) => each.keys))].slice(0, reportedKeysMax)
    return {
      partition,
      nodes: inPartition.filter(({ removed }) => removed > 0).map(({ node }) => node),
      mayLoseWrites: false,
      keyCount: inPartition.reduce((sum, { removed }) => sum + removed, undecidedKeys),
      keys: keys.map((key) => escaped(Buffer.from(key, 'latin1'))),
      kept: [],
      isReplaced: undecidedKeys === 0,
      ...(undecidedKeys > 0 && { unresolved: undecidedMessage }),
    }
  })
}
