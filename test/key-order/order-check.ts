/*
 * Checks that the requests to one `lww` key are linearizable (docs/internals/cluster/testing.md#one-order-for-a-key).
 *
 * Like the checker of strong keys, it backtracks over the possible orders and remembers the states that it has visited.
 * Unlike that one, it takes any command, because each step brings its own sequential model.
 */
import type { StringRecord } from '@caskade/server/random-commands'

/** What a request does to one key. */
export interface Step {
  readonly key: string
  readonly text: string
  readonly kind: 'read' | 'plain' | 'conditional'
  /** The sequential model. `version` is 0 for a missing key, and `undefined` if no read has returned it yet. */
  run(found: StringRecord | null, version: number | undefined): StepResult
}

export interface StepResult {
  readonly reply: string
  /** `null` for a deletion, and `undefined` if the step writes nothing. */
  readonly written?: StringRecord | null | undefined
}

/** A step that was not refused. Times are Unix milliseconds. */
export interface ObservedStep extends Step {
  readonly invokedAt: number
  /** Infinity if the outcome is unknown. The step then takes effect once, at any later time, or never. */
  readonly answeredAt: number
  /** Absent if the response says nothing about this key. */
  readonly reply?: string | undefined
  /** The latest answered step before it in its pipeline, which must run first. */
  readonly follows?: ObservedStep | undefined
  /** The version that a read has returned. */
  readonly version?: number | undefined
}

interface KeyState {
  readonly id: number
  readonly record: StringRecord | null
  readonly version: number | undefined
}

/** The result of a part of an order. */
interface Outcome {
  readonly state: KeyState
  /**
   * The one exception to linearizability: the states before the latest conditional writes, if their outcome is unknown and
   * only plain reads have followed them. A conditional write may still act on these.
   */
  readonly forks: readonly KeyState[]
  /** The steps with an unknown outcome that have taken effect, one bit each. */
  readonly used: bigint
}

interface Position extends Outcome {
  /** The index of the first answered step that is not in the order yet, and those after it that are. */
  readonly first: number
  readonly ahead: readonly number[]
  /** Whether the order must go on with steps whose outcome is unknown. */
  readonly assumes?: boolean
}

const positionsMax = 300_000
/** The search first allows only few unknown steps in a row, which is much faster and usually enough. */
const chainLengths = [1, 2, 3, Number.POSITIVE_INFINITY]

/**
 * Returns a counterexample, or `undefined` if the steps have an order. The key starts absent. Within `skewMs` of its
 * expiry, each step may find a value or not.
 */
export function findDisorder(steps: readonly ObservedStep[], skewMs = 0): string | undefined {
  const search = new KeySearch(steps, skewMs)
  let verdict = 'ok'
  for (const length of chainLengths) {
    verdict = search.run(length)
    if (verdict === 'ok') return undefined
    if (length >= search.unknown.length) break
  }
  const stuck = search.answered[search.explained]!
  const from = search.answered[Math.max(0, search.explained - 12)]!.answeredAt
  const shown = steps.filter(({ invokedAt, answeredAt }) => answeredAt >= from && invokedAt <= stuck.answeredAt)
  const time = (ms: number): string => (Number.isFinite(ms) ? (ms % 1e6).toFixed(1) : '?')
  const lines = shown
    .sort((a, b) => a.invokedAt - b.invokedAt)
    .map((each) => {
      const reply = each.reply === undefined ? '' : ` → ${JSON.stringify(each.reply).slice(0, 80)}`
      const version = each.version ? ` at version ${each.version}` : ''
      return `${each === stuck ? '=>' : '  '} ${time(each.invokedAt)} to ${time(each.answeredAt)}: ${each.text}${reply}${version}`
    })
  const problem = verdict === 'violation' ? 'no order explains these replies' : 'the search for an order has given up'
  return [`${stuck.key}: ${problem}`, ...lines].join('\n')
}

class KeySearch {
  /** In the order of their responses. */
  readonly answered: readonly ObservedStep[]
  readonly unknown: readonly ObservedStep[]
  /** The most responses that an order has explained. */
  explained = 0
  readonly #skewMs: number
  /** For each answered step, those that were in flight at its response. */
  readonly #running: readonly (readonly number[])[]
  /** For each answered step, the index of the one that it follows, or -1. */
  readonly #follows: readonly number[]
  readonly #states = new Map<string, KeyState>()
  readonly #results = new Map<ObservedStep, Map<KeyState, { state: KeyState; writes: boolean }[]>>()

  constructor(steps: readonly ObservedStep[], skewMs: number) {
    const answered = steps
      .filter(({ answeredAt }) => Number.isFinite(answeredAt))
      .sort((a, b) => a.answeredAt - b.answeredAt)
    this.answered = answered
    this.unknown = steps.filter(({ answeredAt, kind }) => !Number.isFinite(answeredAt) && kind !== 'read')
    this.#skewMs = skewMs
    this.#follows = answered.map(({ follows }) => answered.indexOf(follows!))
    this.#running = answered.map(({ answeredAt }, first) =>
      [...answered.keys()].filter((i) => i >= first && answered[i]!.invokedAt <= answeredAt),
    )
  }

  run(chainLength: number): 'ok' | 'violation' | 'undecided' {
    const visited = new Map<string, bigint[]>()
    const stack = [this.#advance({ first: 0, ahead: [], state: this.#stateOf(null), forks: [], used: 0n })]
    let count = 0
    for (let at = stack.pop(); at !== undefined; at = stack.pop()) {
      this.explained = Math.max(this.explained, at.first)
      if (at.first === this.answered.length) return 'ok'
      if (!at.assumes && isCovered(visited, `${at.first} ${at.ahead} ${nameOf(at)}`, at.used)) continue
      const outcomes = at.assumes ? this.#assumptions(at, chainLength).reverse() : [at]
      count += outcomes.length
      if (count > positionsMax) return 'undecided'
      if (!at.assumes && this.unknown.length > 0) stack.push({ ...at, assumes: true })
      for (const outcome of outcomes) stack.push(...this.#successors(at, outcome))
    }
    return 'violation'
  }

  /** Extends the order by each answered step that may come next. The last one has the earliest response. */
  *#successors(at: Position, from: Outcome): Generator<Position> {
    for (const i of this.#running[at.first]!.toReversed()) {
      const earlier = this.#follows[i]!
      if (at.ahead.includes(i) || (earlier >= at.first && !at.ahead.includes(earlier))) continue
      const step = this.answered[i]!
      // An assumption that changes nothing can wait.
      const without = from === at ? [] : this.#outcomes(step, at).map(({ state }) => state)
      for (const next of this.#outcomes(step, from))
        if (!without.includes(next.state)) yield this.#advance({ ...next, first: at.first, ahead: [...at.ahead, i] })
    }
  }

  /** Returns what up to `chainLength` steps with an unknown outcome can have made of the position. */
  #assumptions(at: Position, chainLength: number): Outcome[] {
    const time = this.answered[at.first]!.answeredAt
    const known = new Map([[nameOf(at), [at.used]]])
    const reached: Outcome[] = []
    let latest: Outcome[] = [at]
    for (let length = 0; length < chainLength && latest.length > 0 && reached.length < positionsMax / 10; length++) {
      latest = latest.flatMap((from) =>
        this.unknown.flatMap((step, i) => {
          const bit = 1n << BigInt(i)
          if (step.invokedAt > time || from.used & bit) return []
          return this.#outcomes(step, from)
            .map((next) => ({ ...next, used: from.used | bit }))
            .filter((next) => !isCovered(known, nameOf(next), next.used))
        }),
      )
      for (const each of latest) reached.push(each)
    }
    return reached
  }

  #outcomes(step: ObservedStep, { state, forks, used }: Outcome): Outcome[] {
    const results = this.#resultsOf(step, state)
    if (step.kind !== 'conditional')
      return results.map((next) => ({ state: next.state, forks: step.kind === 'read' ? forks : [], used }))
    const all = [...results, ...forks.flatMap((fork) => this.#resultsOf(step, fork).filter(({ writes }) => writes))]
    if (Number.isFinite(step.answeredAt)) return all.map((next) => ({ state: next.state, forks: [], used }))
    const kept = [...new Set([...forks, state])].sort((a, b) => a.id - b.id)
    return all.filter(({ writes }) => writes).map((next) => ({ state: next.state, forks: kept, used }))
  }

  /** The states that the step can leave, given its reply. */
  #resultsOf(step: ObservedStep, state: KeyState): { state: KeyState; writes: boolean }[] {
    const known = this.#results.getOrInsertComputed(step, () => new Map())
    return known.getOrInsertComputed(state, () => {
      const { record } = state
      const expiresAt = record?.expiresAt || Number.POSITIVE_INFINITY
      const views = step.invokedAt <= expiresAt + this.#skewMs ? [record] : []
      if (record?.expiresAt && Math.min(step.answeredAt, step.invokedAt + 60_000) >= expiresAt - this.#skewMs)
        views.push(null)
      return views.flatMap((found) => {
        const { reply, written } = step.run(found, found === null ? 0 : state.version)
        if (step.reply !== undefined && step.reply !== reply) return []
        if (written !== undefined) return { state: this.#stateOf(written), writes: true }
        if (found === null || step.version === undefined) return { state, writes: false }
        const isSame = (state.version ?? step.version) === step.version
        return isSame ? { state: this.#stateOf(found, step.version), writes: false } : []
      })
    })
  }

  /** Adds the reads in flight that fit the state, which never rules out an order, and skips the steps that are in it. */
  #advance(position: Position): Position {
    const { state } = position
    const ahead = new Set(position.ahead)
    let { first } = position
    for (; first < this.answered.length; first++) {
      for (const i of this.#running[first]!) {
        const step = this.answered[i]!
        const earlier = this.#follows[i]!
        if (earlier >= first && !ahead.has(earlier)) continue
        if (step.kind === 'read' && this.#resultsOf(step, state).some((next) => next.state === state)) ahead.add(i)
      }
      if (!ahead.delete(first)) break
    }
    return { ...position, first, ahead: [...ahead].sort((a, b) => a - b) }
  }

  #stateOf(record: StringRecord | null, version?: number): KeyState {
    const name = record === null ? '' : `${version} ${record.expiresAt} ${record.value}`
    return this.#states.getOrInsert(name, { id: this.#states.size, record, version })
  }
}

const nameOf = ({ state, forks }: Outcome): string => `${state.id} ${forks.map(({ id }) => id)}`

/** Whether `name` has been reached with a subset of these unknown steps. Otherwise it is recorded. */
function isCovered(known: Map<string, bigint[]>, name: string, used: bigint): boolean {
  const others = known.getOrInsert(name, [])
  if (others.some((other) => (other & used) === other)) return true
  others.push(used)
  return false
}
