import {
  anyValue,
  type CommandResult,
  execute,
  isRead,
  type KeyCommand,
  type KeyValue,
  valueAfter,
} from './key-command.js'
import { type AnsweredOperation, isAnswered, type KeyOperation } from './key-operation.js'

export type Verdict = 'ok' | 'violation' | 'undecided'

type PossibleValue = KeyValue | typeof anyValue

/** A group of identical commands that got no response, so that each may or may not have taken effect. */
interface UnansweredGroup {
  readonly command: KeyCommand
  /** Invocation times of the commands, in ascending order. */
  readonly invokedAt: number[]
}

/**
 * A possible value of the key after some operations, together with the unanswered commands that must have taken effect
 * to produce it.
 */
interface AssumedValue {
  readonly value: PossibleValue
  /**
   * The unanswered commands that are assumed to have taken effect, as ascending indexes into the list of
   * `UnansweredGroup`s.
   */
  readonly assumed: readonly number[]
}

/** A search state: a prefix of a linearization, and the value that it produces. */
interface SearchState extends AssumedValue {
  /** Index of the first answered operation that is not linearized yet. Operations are indexed by response time. */
  readonly first: number
  /** Indexes of the operations after `first` that are already linearized, in ascending order. */
  readonly ahead: readonly number[]
  /**
   * If true, the search has already tried to continue from this state with each answered operation. It must next assume
   * that commands without a response have taken effect.
   */
  readonly needsAssumption?: boolean
}

export interface OrderSearchOptions {
  /** Maximum number of states to visit. This also bounds memory use. */
  readonly statesMax: number
  /**
   * Lets an unanswered command other than `increment` or `append` take effect several times, which leaves far fewer
   * states. Any violation found in this mode is real, but some violations are missed.
   */
  readonly mayRepeat: boolean
  /** The value before the first operation. */
  readonly start?: PossibleValue
}

/**
 * Searches for a linearization of the operations on one key: an order that explains all results. `checkLinearizability`
 * creates the search, which runs in the constructor and sets `verdict`.
 *
 * The search backtracks over possible orders (Wing and Gong, 1993) and memoizes visited states (Lowe, 2017). It extends
 * an order only when the response of an operation forces it to.
 */
export class OrderSearch {
  readonly verdict: Verdict
  statesVisited = 0
  readonly #answered: readonly AnsweredOperation[]
  /** For each answered operation, the indexes of the operations in flight at its response, including its own. */
  readonly #running: (readonly number[])[] = []
  readonly #unanswered: readonly UnansweredGroup[]
  readonly #mayRepeat: boolean
  /**
   * If the key's only writes are appends, the longest value that any read returned. The search discards any value that
   * is neither a prefix nor an extension of this one.
   */
  readonly #longest: string | undefined
  readonly #visited = new Map<PossibleValue, Map<string, (readonly number[])[]>>()
  readonly #stack: SearchState[] = []
  /** The largest number of responses, in time order, that any order has explained so far. */
  #explained = 0

  constructor(operations: readonly KeyOperation[], { statesMax, mayRepeat, start = null }: OrderSearchOptions) {
    this.#answered = operations.filter(isAnswered).sort((a, b) => a.answeredAt - b.answeredAt)
    this.#unanswered = groupUnanswered(operations)
    this.#mayRepeat = mayRepeat
    if (operations.every(({ command: { kind } }) => kind === 'get' || kind === 'append'))
      this.#longest = this.#answered.reduce(
        (longest, { result }) => (typeof result === 'string' && result.length > longest.length ? result : longest),
        '',
      )
    this.#findRunning()
    this.#add({ first: 0, ahead: [], value: start, assumed: [] })
    this.verdict = this.#run(statesMax)
  }

  /** Time of the first response that no order explains. */
  get stuckAt(): number {
    return this.#answered[this.#explained]?.answeredAt ?? Number.POSITIVE_INFINITY
  }

  #findRunning(): void {
    const byInvocation = [...this.#answered.keys()].sort(
      (a, b) => this.#answered[a]!.invokedAt - this.#answered[b]!.invokedAt,
    )
    let invoked = 0
    let running: number[] = []
    this.#answered.forEach(({ answeredAt }, first) => {
      running = running.filter((i) => i >= first)
      while (invoked < byInvocation.length && this.#answered[byInvocation[invoked]!]!.invokedAt <= answeredAt)
        running.push(byInvocation[invoked++]!)
      this.#running.push(running.sort((a, b) => a - b))
    })
  }

  #run(statesMax: number): Verdict {
    for (let state = this.#stack.pop(); state !== undefined; state = this.#stack.pop()) {
      this.#explained = Math.max(this.#explained, state.first)
      if (state.first === this.#answered.length) return 'ok'
      if (this.statesVisited > statesMax) return 'undecided'
      if (state.needsAssumption) this.#assume(state, statesMax)
      else if (!this.#wasVisited(state)) {
        if (this.#unanswered.length > 0) this.#stack.push({ ...state, needsAssumption: true })
        this.#continue(state, state)
      }
    }
    return this.statesVisited > statesMax ? 'undecided' : 'violation'
  }

  #wasVisited({ first, ahead, value, assumed }: SearchState): boolean {
    const states = this.#visited.getOrInsertComputed(value, () => new Map<string, (readonly number[])[]>())
    return isCovered(states, `${first} ${ahead}`, assumed)
  }

  /** Returns the value after the command, or `undefined` if the command cannot have returned `expected`. */
  #next(value: PossibleValue, command: KeyCommand, expected?: CommandResult): PossibleValue | undefined {
    if (value === anyValue) return valueAfter(command, expected)
    const { next, result } = execute(value, command)
    if (expected !== undefined && result !== expected) return undefined
    if (this.#longest === undefined || next === null) return next
    return next.startsWith(this.#longest) || this.#longest.startsWith(next) ? next : undefined
  }

  /**
   * Extends the order in `state` by each answered operation that can come next, and pushes the resulting states onto
   * the search stack. The operation with the earliest response is tried first.
   */
  #continue(state: SearchState, { value, assumed }: AssumedValue): void {
    for (const i of this.#running[state.first]!.toReversed()) {
      if (state.ahead.includes(i)) continue
      const { command, result } = this.#answered[i]!
      const next = this.#next(value, command, result)
      if (next === undefined) continue
      // This branch of the search assumes that some commands without a response ran before this operation. Skip the
      // branch if the operation leaves the same value without that assumption.
      if (value !== state.value && next === this.#next(state.value, command, result)) continue
      this.#add({ first: state.first, ahead: [...state.ahead, i], value: next, assumed })
    }
  }

  /**
   * Extends the order in `state` by some commands that got no response, followed by one answered operation. Pushes the
   * resulting states onto the search stack.
   */
  #assume(state: SearchState, statesMax: number): void {
    const time = this.#answered[state.first]!.answeredAt
    const reached: AssumedValue[] = [state]
    const known = new Map<PossibleValue, (readonly number[])[]>([[state.value, [state.assumed]]])
    for (const from of reached)
      for (const [group, { command, invokedAt }] of this.#unanswered.entries()) {
        // Try `set` and `delete` only as the first of the commands that are assumed to have run. They overwrite the
        // value, so the commands before them would make no difference.
        if (from !== state && (command.kind === 'set' || command.kind === 'delete')) continue
        const count = from.assumed.filter((other) => other === group).length
        if (!(invokedAt[count]! <= time)) continue
        const value = this.#next(from.value, command)
        if (value === undefined || value === from.value) continue
        const isCounted = !this.#mayRepeat || command.kind === 'increment' || command.kind === 'append'
        const assumed = isCounted ? [...from.assumed, group].sort((a, b) => a - b) : from.assumed
        if (isCovered(known, value, assumed)) continue
        reached.push({ value, assumed })
        if (++this.statesVisited > statesMax) return
      }
    for (const assumption of reached.slice(1).reverse()) this.#continue(state, assumption)
  }

  /**
   * Pushes a search state, after first linearizing every in-flight read whose result matches the state's value.
   * Linearizing such reads early never rules out a valid order.
   */
  #add({ first, ahead, value, assumed }: SearchState): void {
    const linearized = new Set(ahead)
    for (; first < this.#answered.length; first++) {
      for (const i of this.#running[first]!) {
        const { command, result } = this.#answered[i]!
        if (isRead(command, result) && this.#next(value, command, result) === value) linearized.add(i)
      }
      if (!linearized.delete(first)) break
    }
    this.statesVisited++
    this.#stack.push({ first, ahead: [...linearized].sort((a, b) => a - b), value, assumed })
  }
}

function groupUnanswered(operations: readonly KeyOperation[]): UnansweredGroup[] {
  const groups = new Map<string, UnansweredGroup>()
  const unanswered = operations.filter(({ command, answeredAt }) => answeredAt === undefined && command.kind !== 'get')
  const rename = unifyUnseenValues(operations)
  for (const { command, invokedAt } of unanswered.sort((a, b) => a.invokedAt - b.invokedAt)) {
    const renamed = rename(command)
    const name = JSON.stringify(renamed)
    const group = groups.get(name)
    if (group === undefined) groups.set(name, { command: renamed, invokedAt: [invokedAt] })
    else group.invokedAt.push(invokedAt)
  }
  return [...groups.values()]
}

/**
 * Returns a function that rewrites the values in commands. Written values that no operation ever read or compared are
 * interchangeable, so the function maps them all to a single value. It changes nothing if any command increments or
 * appends.
 */
function unifyUnseenValues(operations: readonly KeyOperation[]): (command: KeyCommand) => KeyCommand {
  if (operations.some(({ command: { kind } }) => kind === 'increment' || kind === 'append')) return (command) => command
  const seen = new Set(operations.map(({ command, result }) => ('from' in command ? command.from : result)))
  let unseen: string | undefined
  const rename = (value: string) => {
    if (seen.has(value)) return value
    unseen ??= value
    return unseen
  }
  return (command) => {
    if (command.kind === 'compareAndSet') return { ...command, to: rename(command.to) }
    return 'value' in command ? { ...command, value: rename(command.value) } : command
  }
}

/**
 * Whether visiting the search state `key` is redundant. `assumed` lists the commands without a response that this visit
 * assumes to have run. The visit is redundant if an earlier visit assumed only a subset of them. Otherwise it is
 * recorded in `known`.
 */
function isCovered<T>(known: Map<T, (readonly number[])[]>, key: T, assumed: readonly number[]): boolean {
  const others = known.get(key)
  if (others === undefined) known.set(key, [assumed])
  else if (others.some((other) => isSubsetOf(other, assumed))) return true
  else others.push(assumed)
  return false
}

/** Multiset inclusion. Both lists must be in ascending order. */
function isSubsetOf(subset: readonly number[], superset: readonly number[]): boolean {
  let found = 0
  for (const number of superset) if (number === subset[found]) found++
  return found === subset.length
}
