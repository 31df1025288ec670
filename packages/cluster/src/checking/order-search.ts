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

/** Equal commands whose outcome is unknown. */
interface UnansweredGroup {
  readonly command: KeyCommand
  /** When they were invoked, in ascending order. */
  readonly invokedAt: number[]
}

/** The value after some operations. */
interface AssumedValue {
  readonly value: PossibleValue
  /** The unanswered commands that were assumed to have happened: indexes of their groups, in ascending order. */
  readonly assumed: readonly number[]
}

/** Some operations have a place in the order. */
interface SearchState extends AssumedValue {
  /** The first answered operation without a place. Operations are numbered in the order of their answers. */
  readonly first: number
  /** The later ones that have a place, in ascending order. */
  readonly ahead: readonly number[]
  /** Everything was tried but unanswered commands. */
  readonly needsAssumption?: boolean
}

export interface OrderSearchOptions {
  /** How many states to visit. This also bounds the memory. */
  readonly statesMax: number
  /**
   * Unanswered commands may happen several times, except `increment` and `append`. Then there are far fewer states. A
   * violation found so is one, but some are not found.
   */
  readonly mayRepeat: boolean
  /** The value before the first operation. */
  readonly start?: PossibleValue
}

/**
 * Looks for an order of the operations on one key that explains all results. It tries one order after another (Wing and
 * Gong, 1993), remembers which states it has visited (Lowe, 2017), and adds to the order only when an answered operation
 * needs its place.
 */
export class OrderSearch {
  readonly verdict: Verdict
  statesVisited = 0
  readonly #answered: readonly AnsweredOperation[]
  /** For each answered operation: the ones that were invoked before this answer, and not answered earlier. */
  readonly #running: (readonly number[])[] = []
  readonly #unanswered: readonly UnansweredGroup[]
  readonly #mayRepeat: boolean
  /** If all writes are appends: the longest value that was read. Every other value begins with it, or it with them. */
  readonly #longest: string | undefined
  readonly #visited = new Map<PossibleValue, Map<string, (readonly number[])[]>>()
  readonly #stack: SearchState[] = []
  /** So many answers could be explained, in the order of their times. */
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

  /** When the first answer came that no order explains. */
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
    const states = this.#visited.get(value) ?? new Map<string, (readonly number[])[]>()
    this.#visited.set(value, states)
    return isCovered(states, `${first} ${ahead}`, assumed)
  }

  /** The next value, or undefined if the command can't have had this result. */
  #next(value: PossibleValue, command: KeyCommand, expected?: CommandResult): PossibleValue | undefined {
    if (value === anyValue) return valueAfter(command, expected)
    const { next, result } = execute(value, command)
    if (expected !== undefined && result !== expected) return undefined
    if (this.#longest === undefined || next === null) return next
    return next.startsWith(this.#longest) || this.#longest.startsWith(next) ? next : undefined
  }

  /** Adds the places where one more answered operation follows. The one that was answered first is tried first. */
  #continue(state: SearchState, { value, assumed }: AssumedValue): void {
    for (const i of this.#running[state.first]!.toReversed()) {
      if (state.ahead.includes(i)) continue
      const { command, result } = this.#answered[i]!
      const next = this.#next(value, command, result)
      if (next === undefined) continue
      // The assumption made no difference.
      if (value !== state.value && next === this.#next(state.value, command, result)) continue
      this.#add({ first: state.first, ahead: [...state.ahead, i], value: next, assumed })
    }
  }

  /** Adds the places where some unanswered commands happen, and then an answered operation. */
  #assume(state: SearchState, statesMax: number): void {
    const time = this.#answered[state.first]!.answeredAt
    const reached: AssumedValue[] = [state]
    const known = new Map<PossibleValue, (readonly number[])[]>([[state.value, [state.assumed]]])
    for (const from of reached)
      for (const [group, { command, invokedAt }] of this.#unanswered.entries()) {
        // After these, it makes no difference what was before.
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

  /** Reads get their place as soon as the value explains them: that never excludes a later order. */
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

/** Values that nobody has read or compared with need not be told apart, unless a command computes with them. */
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

/** Whether the same was reached with the same or fewer assumptions. If not, remembers these. */
function isCovered<T>(known: Map<T, (readonly number[])[]>, key: T, assumed: readonly number[]): boolean {
  const others = known.get(key)
  if (others === undefined) known.set(key, [assumed])
  else if (others.some((other) => isSubsetOf(other, assumed))) return true
  else others.push(assumed)
  return false
}

/** Both lists are in ascending order, and a number can be in them several times. */
function isSubsetOf(subset: readonly number[], superset: readonly number[]): boolean {
  let found = 0
  for (const number of superset) if (number === subset[found]) found++
  return found === subset.length
}
