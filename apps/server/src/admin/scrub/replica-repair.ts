import type { CopyVerdict } from '@caskade/cluster/internal'
import { escaped } from '@caskade/engine/internal'
import type { ReplicaComparisonOptions } from './replica-comparison.js'
import type { ScrubReport } from './scrub-schema.js'

export type Difference = ScrubReport['differences'][number]

/** Maximum number of differing keys to report per partition. */
export const reportedKeysMax = 10
const saveTimeoutMs = 60_000
const noMajorityMessage = 'no majority of the copies agrees'

/**
 * Repairs the differing replicas that one scrub finds. `ScrubRun` calls `record` for each range, and `replace` at the
 * end.
 *
 * A replica is replaced only after all ranges have been compared, because the replica that it would be copied from may
 * be wrong in a later range. Before that, its node saves each differing record under `lost/`. A partition is left
 * unchanged unless a majority of its replicas agrees on all keys.
 */
export class ReplicaRepair {
  readonly #options: ReplicaComparisonOptions
  /**
   * The difference found in each partition. `owners` is the replica set at the time when the first difference was
   * found.
   */
  readonly #byPartition = new Map<number, { difference: Difference; owners: string }>()
  readonly #beganAt: number
  #steps = 0

  constructor(options: ReplicaComparisonOptions) {
    this.#options = options
    this.#beganAt = options.clock()
  }

  get differences(): Difference[] {
    return Array.from(this.#byPartition.values(), ({ difference }) => difference)
  }

  /**
   * Records the result of comparing the replicas in one key range. Each node whose replica is wrong then backs up its
   * differing records, because the repair will overwrite them.
   */
  async record(verdicts: ReadonlyMap<number, CopyVerdict>): Promise<void> {
    const toSave: (CopyVerdict & { difference: Difference })[] = []
    for (const [partition, verdict] of verdicts) {
      if (verdict.keys.length === 0) continue
      const difference = this.#add(partition, verdict)
      if (difference.unresolved === undefined) toSave.push({ ...verdict, difference })
    }
    for (const node of new Set(toSave.flatMap(({ wrong }) => wrong))) {
      const nodeDifferences = toSave.filter(({ wrong }) => wrong.includes(node))
      const { directory, failure } = await this.#saveRecords(
        node,
        nodeDifferences.flatMap(({ keys }) => keys),
      )
      for (const { difference } of nodeDifferences) {
        if (failure !== undefined)
          difference.unresolved ??= `node ${node} could not save its differing records: ${failure}`
        if (directory !== undefined && !difference.kept.some((each) => each.node === node))
          difference.kept.push({ node, directory })
      }
    }
  }

  #add(partition: number, { keys, wrong, mayLoseWrites }: CopyVerdict): Difference {
    if (!this.#byPartition.has(partition)) {
      const difference = { partition, nodes: [], mayLoseWrites, keyCount: 0, keys: [], kept: [], isReplaced: false }
      this.#byPartition.set(partition, { difference, owners: this.#replicasOf(partition).join() })
    }
    const { difference } = this.#byPartition.get(partition)!
    difference.nodes = [...new Set([...difference.nodes, ...wrong])]
    difference.mayLoseWrites ||= mayLoseWrites
    difference.keyCount += keys.length
    for (const key of keys.slice(0, reportedKeysMax - difference.keys.length))
      difference.keys.push(escaped(Buffer.from(key, 'latin1')))
    if (wrong.length === 0 || 2 * difference.nodes.length >= this.#replicasOf(partition).length)
      difference.unresolved ??= noMajorityMessage
    return difference
  }

  #replicasOf(partition: number): number[] {
    return this.#options.partitionConfigs()[partition]!.owners.toSorted((a, b) => a - b)
  }

  async #saveRecords(node: number, keys: string[] | undefined): Promise<{ directory?: string; failure?: string }> {
    const { callNode, runtime } = this.#options
    const request = { beganAt: this.#beganAt, step: ++this.#steps, keys }
    for (const untilMs = runtime.nowMs() + saveTimeoutMs; runtime.nowMs() < untilMs; await runtime.sleep(10)) {
      const progress = await callNode(node, 'keep', request)
      if (progress === undefined) return { failure: 'it does not answer' }
      if (progress.isDone) return progress
    }
    return { failure: 'its disk is too slow' }
  }

  /**
   * Tells each node with a wrong replica to fetch that partition again from other replicas. Call this once the scrub
   * has compared all key ranges. `onDecided` is called for every difference before any replica is replaced.
   */
  async replace(unchecked: ReadonlySet<number>, onDecided: (difference: Difference) => void): Promise<void> {
    for (const node of new Set(this.differences.flatMap(({ kept }) => kept.map(({ node }) => node))))
      await this.#saveRecords(node, undefined)
    for (const [partition, { difference, owners }] of this.#byPartition) {
      if (unchecked.has(partition)) difference.unresolved ??= 'not all of its records could be compared'
      if (owners !== this.#replicasOf(partition).join())
        difference.unresolved ??= 'its replicas changed during the check'
      onDecided(difference)
    }
    const decided = this.differences.filter(({ unresolved }) => unresolved === undefined)
    for (const node of new Set(decided.flatMap(({ nodes }) => nodes))) {
      const nodeDifferences = decided.filter(({ nodes }) => nodes.includes(node))
      const partitions = nodeDifferences.map(({ partition }) => partition)
      if ((await this.#options.callNode(node, 'distrust', { partitions, areKept: true })) !== true)
        throw new Error(`node ${node} did not accept the request to replace its differing replicas`)
      for (const difference of nodeDifferences) difference.isReplaced = true
    }
  }
}
