import { type CopyReading, type CopyVerdict, judgeCopies, type ScrubRange } from '@caskade/cluster/internal'
import type { Runtime } from '@caskade/engine/internal'
import { type CallNode, expiryMarginMs, type ScrubCalls, type TimedResponse } from './scrub-handlers.js'

export interface ReplicaComparisonOptions {
  readonly callNode: CallNode
  /** Returns the current configuration of each partition. `owners` lists its replicas. */
  readonly partitionConfigs: () => readonly { readonly owners: readonly number[] }[]
  readonly runtime: Runtime
  readonly clock: () => number
}

/** The result of comparing one key range. */
export interface ComparedRange {
  /** The last key of the range, or `undefined` if this was the final range. */
  readonly upTo: string | undefined
  readonly records: number
  /**
   * Time that the busiest node spent on this range, plus the coordinator's time for comparing digests. It determines
   * the pause before the next range.
   */
  readonly workedMs: number
  readonly verdicts: ReadonlyMap<number, CopyVerdict>
  /** Partitions that could not be compared, because a replica was unreadable, unresponsive or too far behind. */
  readonly unchecked: readonly number[]
}

/** Number of records per compared key range. Reading them takes a node about a millisecond. */
const recordsPerStep = 1000
/**
 * A node must sort its memtable before it can scan, and sorts a little with each repeated scrub request. This is the
 * maximum number of such requests, enough for the largest memtables. The node then sorts the rest in one event loop
 * turn, because in release 0.2 writes can arrive faster than they are sorted.
 */
const sortingStepsMax = 10_000
/** Maximum number of times to reread a partition's replicas while one of them lags behind. */
const rereadsMax = 20

type Digests = NonNullable<ScrubCalls['digests'][1]['answer']>

/**
 * Compares the replicas of all strong partitions, one key range per step. `ScrubRun` drives it on the coordinating
 * node.
 *
 * A store keeps the keys of all its partitions in one order, so each node reads each range once and returns a digest
 * per partition. Individual records are compared only where digests differ. A concurrent write can also cause a
 * mismatch, which `judgeCopies` distinguishes from corruption.
 */
export class ReplicaComparison {
  readonly #options: ReplicaComparisonOptions
  /** The node whose records determine where each range ends. */
  #boundaryNode = 0
  /** Time that each node has spent on the key range being compared. */
  #workedMs = new Map<number, number>()

  constructor(options: ReplicaComparisonOptions) {
    this.#options = options
  }

  /** Compares the range that starts after the key `after`, ignoring the partitions in `skipped`. */
  async step(after: string, skipped: ReadonlySet<number>): Promise<ComparedRange> {
    const configs = this.#options.partitionConfigs()
    this.#workedMs = new Map()
    const { range, responses } = await this.#digests(after, [...new Set(configs.flatMap(({ owners }) => owners))])
    const beganMs = this.#options.runtime.nowMs()
    const replicas = new Map(
      [...responses].map(([node, { digests, unreadable }]) => [
        node,
        { digests: new Map(digests), unreadable: new Set(unreadable) },
      ]),
    )
    const [unchecked, differing]: [number[], number[]] = [[], []]
    for (const [partition, { owners }] of configs.entries()) {
      if (skipped.has(partition)) continue
      const digestOf = (node: number) => replicas.get(node)!.digests.get(partition)
      if (owners.some((node) => replicas.get(node)?.unreadable.has(partition) !== false)) unchecked.push(partition)
      else if (owners.some((node) => digestOf(node) !== digestOf(owners[0]!))) differing.push(partition)
    }
    const localMs = this.#options.runtime.nowMs() - beganMs
    const verdicts = await this.#evaluate(range, differing)
    return {
      upTo: range.upTo,
      records: responses.values().reduce((sum, { records }) => sum + records, 0),
      workedMs: localMs + Math.max(0, ...this.#workedMs.values()),
      verdicts,
      unchecked: [...unchecked, ...differing.filter((partition) => !verdicts.has(partition))],
    }
  }

  /**
   * Chooses the next key range and collects each node's digests for it. One node (`#boundaryNode`) reads a fixed number
   * of records first, which sets the range's end. If another node has far more records in that range, it takes over
   * that role and the range is read again.
   */
  async #digests(after: string, nodes: readonly number[]) {
    const livesUntilMs = this.#options.clock() + expiryMarginMs
    const silent = new Set<number>()
    for (let upTo: string | undefined; ;) {
      const responsive = nodes.filter((node) => !silent.has(node))
      const responses = new Map<number, Digests>()
      if (responsive.length === 0) return { range: { after, livesUntilMs }, responses }
      if (!responsive.includes(this.#boundaryNode)) this.#boundaryNode = responsive[0]!
      const boundaryNode = this.#boundaryNode
      const read = async (node: number, recordsMax: number) => {
        const range = { after, upTo, livesUntilMs }
        const response = await this.#callUntilSorted(node, (canWait) =>
          this.#options.callNode(node, 'digests', { range, canWait, recordsMax }),
        )
        if (response === undefined) silent.add(node)
        else responses.set(node, response)
        return response?.stoppedAt
      }
      upTo = (await read(boundaryNode, recordsPerStep)) ?? upTo
      if (silent.has(boundaryNode)) continue
      const others = responsive.filter((node) => node !== boundaryNode)
      const stops = await Promise.all(others.map((node) => read(node, 2 * recordsPerStep)))
      const denserNode = others[stops.findIndex((key) => key !== undefined)]
      if (denserNode === undefined) return { range: { after, upTo, livesUntilMs } as ScrubRange, responses }
      this.#boundaryNode = denserNode
    }
  }

  /**
   * Compares the replicas of these partitions record by record, and returns which keys and replicas are wrong in each.
   * Partitions for which that could not be decided are omitted.
   */
  async #evaluate(range: ScrubRange, partitions: readonly number[]): Promise<Map<number, CopyVerdict>> {
    const verdicts = new Map<number, CopyVerdict>()
    if (partitions.length === 0) return verdicts
    const configs = this.#options.partitionConfigs()
    const firstReadings = await this.#readings(range, partitions, configs)
    for (let undecided = partitions, tries = 0; undecided.length > 0 && tries < rereadsMax; tries++) {
      // Back off before rereading, because a follower learns the latest commit index only after a delay.
      if (tries > 0) await this.#options.runtime.sleep(10 * tries)
      const secondReadings = await this.#readings(range, undecided, configs)
      undecided = undecided.filter((partition) => {
        const { owners } = configs[partition]!
        const readings = owners.flatMap((member) => {
          const [first, second] = [firstReadings, secondReadings].map((all) => all.get(member)?.get(partition))
          return first === undefined || second === undefined ? [] : [{ member, first, second }]
        })
        if (readings.length < owners.length) return false
        const verdict = judgeCopies(readings)
        if (verdict !== undefined) verdicts.set(partition, verdict)
        return verdict === undefined
      })
    }
    return verdicts
  }

  /**
   * Reads the record fingerprints of the selected partitions from all their replicas. The result is keyed by node, then
   * by partition.
   */
  async #readings(
    range: ScrubRange,
    selected: readonly number[],
    configs: ReturnType<ReplicaComparisonOptions['partitionConfigs']>,
  ) {
    const nodes = [...new Set(selected.flatMap((partition) => configs[partition]!.owners))]
    const read = async (node: number): Promise<[number, Map<number, CopyReading>]> => {
      const partitions = selected.filter((partition) => configs[partition]!.owners.includes(node))
      const response = await this.#callUntilSorted(node, (canWait) =>
        this.#options.callNode(node, 'marks', { range, canWait, partitions }),
      )
      return [node, new Map(response?.readings)]
    }
    return new Map(await Promise.all(nodes.map(read)))
  }

  /**
   * Repeats a scrub request until the node returns a result. A node must sort its memtable before it can scan, which
   * can take many requests. Returns `undefined` if the node does not respond.
   */
  async #callUntilSorted<Result>(node: number, call: (canWait: boolean) => Promise<TimedResponse<Result> | undefined>) {
    for (let steps = 0; ; steps++) {
      const timed = await call(steps < sortingStepsMax)
      this.#workedMs.set(node, (this.#workedMs.get(node) ?? 0) + (timed?.ms ?? 0))
      if (timed === undefined || timed.answer !== undefined) return timed?.answer
    }
  }
}
