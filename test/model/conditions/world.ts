/*
 * The model of conditional writes to one key of a multi-master bucket. It takes from the model of a strong partition what
 * that has shown: only the newest leader commits or holds a lease, and a committed entry stays. Time is in ticks.
 */
import { SeededRandom } from '@caskade/engine/testing'
import type { KeyRecord, Resolution, Write } from './records.js'

/** What the model can leave out, each with the number of its step in `protocol.ts`. */
export const conditionRules = {
  'queue-per-key': 1,
  'reserve-before-read': 1,
  'reserve-only-as-leader': 1,
  'majority-read': 2,
  'unverified-completes-no-read': 2,
  'verify-with-enough': 2,
  'share-only-later-reads': 2,
  'read-repair': 2,
  'repair-to-majority': 2,
  'confirm-after-read': 3,
  'stamp-before-read': 4,
  'above-old-ceiling': 4,
  'below-own-ceiling': 4,
  'above-previous-stamp': 4,
  'advance-to-stamp': 4,
  'step-for-future-keys': 4,
  'step-after-uncertain': 4,
  'step-above-fence': 4,
  'minter-refuses': 5,
  'mint-once': 5,
  'no-remint': 5,
  'majority-write': 6,
  'refuse-outdated-rewrite': 6,
  'withdraw-for-other-value': 6,
  'plain-write-replaces-all': 6,
  'confirm-before-ack': 7,
  'share-outcome': 7,
  'keep-stamp-of-origin': 8,
  'plain-write-once': 8,
  'outranked-is-uncertain': 8,
  /** Not a step, but the exception to the invariant for changes of expiry. Without it, the model shows that race. */
  'excuse-late-rewrites': 0,
} as const

export type ConditionRule = keyof typeof conditionRules

export class Violation extends Error {}

export interface Node {
  readonly id: number
  /** Rises with each power cut, which ends the node's processes. */
  actor: number
  record: KeyRecord
  /** What a power cut leaves of `record`. */
  synced: KeyRecord
  isUnverified: boolean
  clockOffset: number
  pausedUntil: number
  /** The highest fence that it knows. It mints nothing up to this stamp. */
  fence: number
}

export interface Reservation {
  readonly term: number
  readonly step: number
  readonly ceiling: number
}

/** Code that runs on a node. It yields a function that starts something, and continues when that calls `resume`. */
export type Process<Result = void> = Generator<(resume: () => void) => void, Result, void>

const timeoutTicks = 12
export const powerCutsMax = 2

export class World {
  readonly random: SeededRandom
  readonly resolution: Resolution
  readonly nodes: Node[]
  readonly replicas: Node[]
  readonly majority: number
  readonly hasPlainWrites: boolean
  /** Whether the cluster has the rules of step 8. They are modelled under `lww`, with at least three replicas. */
  readonly hasOneOrder: boolean
  readonly hasPowerCuts: boolean
  /** Whether requests share reads and writes, as Redis commands and scripts do. Otherwise they are like those of HTTP. */
  readonly hasBatches: boolean
  /** A history that has changes of expiry, plain writes that replace them, short stalls and no other fault. */
  readonly hasOnlyStalls: boolean
  /** Whether any stamp may be ahead of a clock. */
  hasSkew = false
  hasUncheckedRewrite = false
  actors: number
  /** How often a record that is sent reaches no other replica. */
  readonly partialWriteRate: number
  /** The term of the newest leadership. */
  term = 0
  reservation: Reservation = { term: 0, step: 0, ceiling: 0 }
  /** Deleted and expired records up to this stamp have been collected. */
  collectedThrough = 0
  readonly acknowledged: Write[] = []
  /** When each acknowledged plain write began. */
  readonly plainWrites = new Map<Write, number>()
  /** Every write that has been minted. */
  readonly minted: Write[] = []
  readonly log: (string | number)[][] = []
  now = 0
  readonly #without: ConditionRule | undefined
  readonly #events: (() => void)[][] = []
  readonly #faults: { readonly loss: number; readonly delay: number; readonly copy: number }

  constructor(seed: number, without: ConditionRule | undefined, isUpgraded: boolean) {
    const random = new SeededRandom(seed)
    const n = random.pick([1, 2, 3, 3, 3, 4, 5])
    this.actors = n + random.below(3)
    const history = Array.from({ length: this.actors + powerCutsMax }, () => 0)
    this.random = random
    this.resolution = random.pick(['lww', 'lww', 'siblings'] as const)
    this.nodes = history.slice(0, this.actors).map((_, id) => ({
      id,
      actor: id,
      record: { history, siblings: [] },
      synced: { history, siblings: [] },
      isUnverified: false,
      clockOffset: 0,
      pausedUntil: 0,
      fence: 0,
    }))
    this.replicas = this.nodes.slice(0, n)
    this.majority = (n >> 1) + 1
    this.hasOnlyStalls = random.chance(0.1)
    this.hasOneOrder = isUpgraded && this.resolution === 'lww' && n >= 3
    this.hasPlainWrites = this.hasOnlyStalls || random.chance(this.hasOneOrder ? 0.7 : 0.25)
    this.hasPowerCuts = !this.hasOnlyStalls && n >= 3 && random.chance(0.25)
    this.partialWriteRate = this.hasOnlyStalls ? 0 : random.pick([0, 0.3, 0.6])
    this.hasBatches = seed % 2 === 1
    this.#without = without
    const rate = (): number => (this.hasOnlyStalls ? 0 : random.pick([0, 0, 0.05, 0.2]))
    this.#faults = { loss: rate(), delay: rate(), copy: rate() }
    this.note(`${this.resolution} with N = ${n} on ${this.actors} nodes`)
  }

  has(rule: ConditionRule): boolean {
    return rule !== this.#without
  }

  note(...words: (string | number)[]): void {
    this.log.push(words)
  }

  clockOf(node: Node): number {
    return 2000 + this.now + node.clockOffset
  }

  /** Runs `action` after `ticks`, or once the node is no longer paused. */
  after(ticks: number, node: Node | undefined, action: () => void): void {
    const events = this.#events[this.now + ticks] ?? []
    this.#events[this.now + ticks] = events
    events.push(() =>
      node && node.pausedUntil > this.now ? this.after(node.pausedUntil - this.now, node, action) : action(),
    )
  }

  /** A message between different nodes may be lost, delayed or duplicated. */
  send(from: Node | undefined, to: Node | undefined, deliver: () => void): void {
    const { random } = this
    if (from === to) this.after(random.below(2), to, deliver)
    else
      for (let copies = random.chance(this.#faults.copy) ? 2 : 1; copies > 0; copies--)
        if (!random.chance(this.#faults.loss))
          this.after(1 + random.below(random.chance(this.#faults.delay) ? 100 : 2), to, deliver)
  }

  start(process: Process): void {
    const next = process.next()
    if (!next.done) next.value(() => this.start(process))
  }

  /**
   * Returns the first `count` answers of different targets, or the first that satisfy it, or `undefined` after a timeout.
   * The target `undefined` is the strong partition. A power cut of `from` ends the process.
   */
  *ask<Target extends Node | undefined, Answer>(
    from: Node,
    targets: readonly Target[],
    count: number | ((answers: ReadonlyMap<Target, Answer>) => boolean),
    handle: (target: Target, reply: (answer: Answer) => void) => void,
  ): Process<Map<Target, Answer> | undefined> {
    const answers = new Map<Target, Answer>()
    const areEnough = (): boolean => (typeof count === 'number' ? answers.size >= count : count(answers))
    const { actor } = from
    yield (resume) => {
      let isOpen = true
      const end = (): void => {
        if (!isOpen || from.actor !== actor) return
        isOpen = false
        resume()
      }
      const receive = (target: Target, answer: Answer): void => {
        if (isOpen && answers.set(target, answer) && areEnough()) end()
      }
      this.after(areEnough() ? 0 : this.hasOnlyStalls ? 10 * timeoutTicks : timeoutTicks, from, end)
      for (const target of targets)
        this.send(from, target, () =>
          handle(target, (answer) => this.send(target, from, () => receive(target, answer))),
        )
    }
    return areEnough() ? answers : undefined
  }

  /** Runs until no event is left. */
  run(): void {
    for (; this.now < this.#events.length; this.now++) for (const event of this.#events[this.now] ?? []) event()
  }
}
