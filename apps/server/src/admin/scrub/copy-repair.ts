import type { CopyVerdict } from '@caskade/cluster'
import { escaped } from '@caskade/engine/internal'
import type { CopyCheckOptions } from './copy-check.js'
import type { ScrubReport } from './scrub-schema.js'

export type Difference = ScrubReport['differences'][number]

/** For each partition. */
export const reportedKeysMax = 10
const keepMsMax = 60_000
const noMajority = 'no majority of the copies agrees'

/**
 * What one scrub does about copies that differ. It replaces a copy only after all ranges were compared: the copy that it
 * would be learned from may be wrong in a later range. Until then, its node keeps each differing record under `lost/`.
 */
export class CopyRepair {
  readonly #options: CopyCheckOptions
  /** By partition. `owners`: when the first difference was found. */
  readonly #found = new Map<number, { difference: Difference; owners: string }>()
  readonly #beganAt: number
  #steps = 0

  constructor(options: CopyCheckOptions) {
    this.#options = options
    this.#beganAt = options.clock()
  }

  get differences(): Difference[] {
    return Array.from(this.#found.values(), ({ difference }) => difference)
  }

  /** Call it once for each range. */
  async note(verdicts: ReadonlyMap<number, CopyVerdict>): Promise<void> {
    const kept: (CopyVerdict & { difference: Difference })[] = []
    for (const [partition, verdict] of verdicts) {
      if (verdict.keys.length === 0) continue
      const difference = this.#add(partition, verdict)
      if (difference.unresolved === undefined) kept.push({ ...verdict, difference })
    }
    for (const node of new Set(kept.flatMap(({ wrong }) => wrong))) {
      const own = kept.filter(({ wrong }) => wrong.includes(node))
      const { directory, failure } = await this.#keep(
        node,
        own.flatMap(({ keys }) => keys),
      )
      for (const { difference } of own) {
        if (failure !== undefined) difference.unresolved ??= `node ${node} could not keep its records: ${failure}`
        if (directory !== undefined && !difference.kept.some((each) => each.node === node))
          difference.kept.push({ node, directory })
      }
    }
  }

  #add(partition: number, { keys, wrong, mayLoseWrites }: CopyVerdict): Difference {
    if (!this.#found.has(partition)) {
      const difference = { partition, nodes: [], mayLoseWrites, keyCount: 0, keys: [], kept: [], isReplaced: false }
      this.#found.set(partition, { difference, owners: this.#ownersOf(partition).join() })
    }
    const { difference } = this.#found.get(partition)!
    difference.nodes = [...new Set([...difference.nodes, ...wrong])]
    difference.mayLoseWrites ||= mayLoseWrites
    difference.keyCount += keys.length
    for (const key of keys.slice(0, reportedKeysMax - difference.keys.length))
      difference.keys.push(escaped(Buffer.from(key, 'latin1')))
    if (wrong.length === 0 || 2 * difference.nodes.length >= this.#ownersOf(partition).length)
      difference.unresolved ??= noMajority
    return difference
  }

  #ownersOf(partition: number): number[] {
    return this.#options.rows()[partition]!.owners.toSorted((a, b) => a - b)
  }

  async #keep(node: number, keys: string[] | undefined): Promise<{ directory?: string; failure?: string }> {
    const { ask, runtime } = this.#options
    const question = { beganAt: this.#beganAt, step: ++this.#steps, keys }
    for (const untilMs = runtime.nowMs() + keepMsMax; runtime.nowMs() < untilMs; await runtime.sleep(10)) {
      const progress = await ask(node, 'keep', question)
      if (progress === undefined) return { failure: 'it does not answer, or runs an older release' }
      if (progress.isDone) return progress
    }
    return { failure: 'its disk is too slow' }
  }

  /** Call it after the last range. `onDecided` hears of each difference before a copy is replaced. */
  async replace(unchecked: ReadonlySet<number>, onDecided: (difference: Difference) => void): Promise<void> {
    for (const node of new Set(this.differences.flatMap(({ kept }) => kept.map(({ node }) => node))))
      await this.#keep(node, undefined)
    for (const [partition, { difference, owners }] of this.#found) {
      if (unchecked.has(partition)) difference.unresolved ??= 'not all of its records could be compared'
      if (owners !== this.#ownersOf(partition).join())
        difference.unresolved ??= 'its owners have changed during the check'
      onDecided(difference)
    }
    const decided = this.differences.filter(({ unresolved }) => unresolved === undefined)
    for (const node of new Set(decided.flatMap(({ nodes }) => nodes))) {
      const own = decided.filter(({ nodes }) => nodes.includes(node))
      const partitions = own.map(({ partition }) => partition)
      if ((await this.#options.ask(node, 'distrust', { partitions, areKept: true })) !== true)
        throw new Error(`node ${node} could not note that its copies are wrong`)
      for (const difference of own) difference.isReplaced = true
    }
  }
}
