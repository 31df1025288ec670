import { type CopyReading, type CopyVerdict, judgeCopies, type ScrubRange } from '@caskade/cluster'
import type { Runtime } from '@caskade/engine/internal'
import { type AskNode, expiryMarginMs, type ScrubQuestions, type Timed } from './scrub-answers.js'

export interface CopyCheckOptions {
  readonly ask: AskNode
  /** By partition, as the topology has them now. */
  readonly rows: () => readonly { readonly owners: readonly number[] }[]
  readonly runtime: Runtime
  readonly clock: () => number
}

/** What one step has found. */
export interface ComparedRange {
  /** The last key of the range. `undefined`: it was the last range. */
  readonly upTo: string | undefined
  readonly records: number
  /** Of the node that has worked longest. */
  readonly workedMs: number
  readonly verdicts: ReadonlyMap<number, CopyVerdict>
  /** Partitions of which some copy could not be read. */
  readonly unchecked: readonly number[]
}

/** A step reads so many records at each node: about a millisecond. */
const recordsPerStep = 1000
/** Enough steps for the largest memtables. Then a node sorts the rest at once: in version 0.2, writes may come faster. */
const sortingStepsMax = 10_000
/** So often the copies of a partition are read again, if an owner is behind the others. */
const readingsMax = 20

type Digests = NonNullable<ScrubQuestions['digests'][1]['answer']>

/**
 * Compares the owners of all strong partitions, one range of keys after the other. A store has the keys of all its
 * partitions in one order, so each node reads each range once, and answers with a digest for each partition. Records are
 * compared only where digests differ. That may be because of a write: `judgeCopies` tells.
 */
export class CopyCheck {
  readonly #options: CopyCheckOptions
  /** The node whose records decide where a range ends. */
  #pilot = 0
  /** By node, in this step. */
  #workedMs = new Map<number, number>()

  constructor(options: CopyCheckOptions) {
    this.#options = options
  }

  /** Compares the next range, without the partitions in `skipped`. */
  async step(after: string, skipped: ReadonlySet<number>): Promise<ComparedRange> {
    const rows = this.#options.rows()
    this.#workedMs = new Map()
    const { range, answers } = await this.#digests(after, [...new Set(rows.flatMap(({ owners }) => owners))])
    const beganMs = this.#options.runtime.nowMs()
    const copies = new Map(
      [...answers].map(([node, { digests, unreadable }]) => [
        node,
        { digests: new Map(digests), unreadable: new Set(unreadable) },
      ]),
    )
    const [unchecked, differing]: [number[], number[]] = [[], []]
    for (const [partition, { owners }] of rows.entries()) {
      if (skipped.has(partition)) continue
      const digestOf = (node: number) => copies.get(node)!.digests.get(partition)
      if (owners.some((node) => copies.get(node)?.unreadable.has(partition) !== false)) unchecked.push(partition)
      else if (owners.some((node) => digestOf(node) !== digestOf(owners[0]!))) differing.push(partition)
    }
    const ownMs = this.#options.runtime.nowMs() - beganMs
    const verdicts = await this.#judge(range, differing)
    return {
      upTo: range.upTo,
      records: [...answers.values()].reduce((sum, { records }) => sum + records, 0),
      workedMs: ownMs + Math.max(0, ...this.#workedMs.values()),
      verdicts,
      unchecked: [...unchecked, ...differing.filter((partition) => !verdicts.has(partition))],
    }
  }

  /** The pilot reads first. If another node has far more records in that range, it becomes the pilot. */
  async #digests(after: string, nodes: readonly number[]) {
    const livesUntilMs = this.#options.clock() + expiryMarginMs
    const silent = new Set<number>()
    for (let upTo: string | undefined; ; ) {
      const left = nodes.filter((node) => !silent.has(node))
      const answers = new Map<number, Digests>()
      if (left.length === 0) return { range: { after, livesUntilMs }, answers }
      if (!left.includes(this.#pilot)) this.#pilot = left[0]!
      const pilot = this.#pilot
      const read = async (node: number, recordsMax: number) => {
        const range = { after, upTo, livesUntilMs }
        const answer = await this.#sorted(node, (canWait) =>
          this.#options.ask(node, 'digests', { range, canWait, recordsMax }),
        )
        if (answer === undefined) silent.add(node)
        else answers.set(node, answer)
        return answer?.stoppedAt
      }
      upTo = (await read(pilot, recordsPerStep)) ?? upTo
      if (silent.has(pilot)) continue
      const others = left.filter((node) => node !== pilot)
      const stops = await Promise.all(others.map((node) => read(node, 2 * recordsPerStep)))
      const fuller = others[stops.findIndex((key) => key !== undefined)]
      if (fuller === undefined) return { range: { after, upTo, livesUntilMs } as ScrubRange, answers }
      this.#pilot = fuller
    }
  }

  /** Leaves out partitions that could not be judged. */
  async #judge(range: ScrubRange, partitions: readonly number[]): Promise<Map<number, CopyVerdict>> {
    const verdicts = new Map<number, CopyVerdict>()
    if (partitions.length === 0) return verdicts
    const rows = this.#options.rows()
    const firsts = await this.#readings(range, partitions, rows)
    for (let open = partitions, tries = 0; open.length > 0 && tries < readingsMax; tries++) {
      // A follower hears of the last commit only after a while.
      if (tries > 0) await this.#options.runtime.sleep(10 * tries)
      const seconds = await this.#readings(range, open, rows)
      open = open.filter((partition) => {
        const { owners } = rows[partition]!
        const readings = owners.flatMap((member) => {
          const [first, second] = [firsts, seconds].map((all) => all.get(member)?.get(partition))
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

  /** By node and partition. */
  async #readings(range: ScrubRange, wanted: readonly number[], rows: ReturnType<CopyCheckOptions['rows']>) {
    const nodes = [...new Set(wanted.flatMap((partition) => rows[partition]!.owners))]
    const read = async (node: number): Promise<[number, Map<number, CopyReading>]> => {
      const partitions = wanted.filter((partition) => rows[partition]!.owners.includes(node))
      const answer = await this.#sorted(node, (canWait) =>
        this.#options.ask(node, 'marks', { range, canWait, partitions }),
      )
      return [node, new Map(answer?.readings)]
    }
    return new Map(await Promise.all(nodes.map(read)))
  }

  /** Asks until the node has sorted its memtable. */
  async #sorted<Answer>(node: number, ask: (canWait: boolean) => Promise<Timed<Answer> | undefined>) {
    for (let steps = 0; ; steps++) {
      const timed = await ask(steps < sortingStepsMax)
      this.#workedMs.set(node, (this.#workedMs.get(node) ?? 0) + (timed?.ms ?? 0))
      if (timed === undefined || timed.answer !== undefined) return timed?.answer
    }
  }
}
