/*
 * Checks the history of multi-master keys that get only conditional writes.
 *
 * This is weaker than linearizability. Acknowledged writes form one order, in which each sees its predecessor. But a
 * write with an unknown outcome may be read and then lose against a write that never saw it, and under the rule
 * `siblings` it may appear at any later time.
 */

/** What a client observed of any request. */
interface Request {
  readonly client: number | string
  readonly key: string
  readonly invokedAt: number
  /** Time of the response. It is ignored if the outcome is unknown. */
  readonly answeredAt: number
  /**
   * - `acknowledged`: the write took effect.
   * - `unchanged`: a read at a majority, or a conditional write that wrote nothing because of the state that it found.
   * - `refused`: an error that promises that the request has no effect.
   * - `unknown`: any other error, or no response.
   */
  readonly outcome: 'acknowledged' | 'unchanged' | 'refused' | 'unknown'
}

/** A read or conditional write of a key that starts absent. */
export interface ConditionalOperation extends Request {
  /** The value to write, which is unique for the key, or `null` for a deletion. A read has none. */
  readonly writes?: string | null | undefined
  /** If the value expires: the earliest time at which any node's clock may consider it expired. */
  readonly expiresAfter?: number | undefined
  /**
   * The state that the operation acted on or was told about: its values (all siblings, or only the latest), `[]` if
   * absent, or `present` if the values are not known. With an unknown outcome, it is the state that the condition
   * demands. Leave it out if nothing is known, as after a failed `ifVersion`.
   */
  readonly saw?: readonly string[] | 'present' | undefined
}

/** A read or increment of a counter that starts at 0, and is never deleted. */
export interface CounterOperation extends Request {
  /** The count that was read, or that the increment produced. For `APPEND`, it is the number of pieces. */
  readonly count?: number | undefined
}

type Operation = ConditionalOperation

/** Returns a counterexample for each key that violates the guarantees of conditional writes. */
export function checkConditionalWrites(history: readonly ConditionalOperation[], rule: 'lww' | 'siblings'): string[] {
  return byKey(history).flatMap((operations) => new KeyHistory(operations, rule).findViolation() ?? [])
}

/** The same for counters, whose values are not unique if an increment has an unknown outcome. */
export function checkCounters(history: readonly CounterOperation[]): string[] {
  return byKey(history).flatMap((operations) => findWrongCount(operations) ?? [])
}

class KeyHistory {
  readonly #hasSiblings: boolean
  readonly #writers = new Map<string, Operation>()
  /** The writes that may have taken effect. */
  readonly #writes: Operation[]
  /** The writes after which the key may be absent. `undefined` stands for the initial state. */
  readonly #removals: (Operation | undefined)[]
  readonly #answered: Operation[]
  /** In the order of their responses. */
  readonly #acknowledged: Operation[]
  /** For each write, the first write to be acknowledged of those that certainly come after it. */
  readonly #successors = new Map<Operation | undefined, Operation>()
  /** For each write, the acknowledged write that acted on its value. */
  readonly #replacers = new Map<Operation, Operation>()

  constructor(operations: readonly Operation[], rule: 'lww' | 'siblings') {
    this.#hasSiblings = rule === 'siblings'
    for (const each of operations) if (typeof each.writes === 'string') this.#writers.set(each.writes, each)
    this.#writes = operations.filter((each) => each.writes !== undefined && mayHaveEffect(each))
    const removals = this.#writes.filter((each) => each.writes === null || each.expiresAfter !== undefined)
    this.#removals = [undefined, ...removals]
    this.#answered = operations.filter(isAnswered).sort((a, b) => a.answeredAt - b.answeredAt)
    this.#acknowledged = this.#answered.filter(isAcknowledged)
  }

  findViolation(): string | undefined {
    const violation = this.#findInventedValue() ?? this.#findFork()
    if (violation !== undefined) return violation
    this.#findSuccessors()
    return firstOf(this.#answered, (each) => this.#findStaleState(each)) ?? this.#findSharedAbsence()
  }

  #findInventedValue(): string | undefined {
    return firstOf(this.#answered, (reader) =>
      firstOf(valuesSeenBy(reader), (value) => {
        const writer = this.#writers.get(value)
        if (writer === undefined || writer.invokedAt > reader.answeredAt)
          return report(`${value} was seen, but had not been written`, [reader, writer])
        return mayHaveEffect(writer) ? undefined : report('a refused write took effect', [writer, reader])
      }),
    )
  }

  /** Finds two acknowledged writes on one value. Under `lww`, writes with an unknown outcome may lie in between. */
  #findFork(): string | undefined {
    return firstOf(this.#acknowledged, (write) => {
      const path = new Set(this.#writesSeenBy(write))
      for (const earlier of path) {
        const rival = this.#replacers.get(earlier)
        if (rival !== undefined)
          return report(`two acknowledged conditional writes both replaced ${earlier.writes}`, [...path, rival, write])
        this.#replacers.set(earlier, write)
        if (!this.#hasSiblings && !isAcknowledged(earlier))
          for (const each of this.#writesSeenBy(earlier)) path.add(each)
      }
      return undefined
    })
  }

  #findSuccessors(): void {
    const offer = (write: Operation | undefined, successor: Operation | undefined): boolean => {
      const known = this.#successors.get(write)?.answeredAt ?? Number.POSITIVE_INFINITY
      if (successor === undefined || successor === write || successor.answeredAt >= known) return false
      this.#successors.set(write, successor)
      return true
    }
    offer(undefined, this.#acknowledged[0])
    for (const [write, replacer] of this.#replacers) offer(write, replacer)
    // A write has run by the time it is acknowledged or seen.
    for (const each of this.#answered) {
      const next = this.#acknowledged.find(({ invokedAt }) => invokedAt > each.answeredAt)
      if (isAcknowledged(each)) offer(each, next)
      for (const write of this.#writesSeenBy(each)) offer(write, next)
    }
    // A write with an unknown outcome can only have run while the values that it demands were there.
    const unknown = this.#writes.filter((write) => !isAcknowledged(write))
    for (let hasChanged = true; hasChanged;) {
      hasChanged = false
      for (const write of unknown)
        for (const earlier of this.#writesSeenBy(write)) if (offer(write, this.#removerOf(earlier))) hasChanged = true
    }
  }

  #findStaleState(reader: Operation): string | undefined {
    if (reader.saw === undefined) return undefined
    const precedes = (write: Operation | undefined) => write !== undefined && write.answeredAt < reader.invokedAt
    const missed = () => this.#acknowledged.findLast(precedes)
    if (reader.saw === 'present') {
      const isVisible = (write: Operation) =>
        write !== reader &&
        write.writes !== null &&
        write.invokedAt <= reader.answeredAt &&
        !precedes(this.#removerOf(write))
      return this.#writes.some(isVisible) ? undefined : report('an absent key was found present', [missed(), reader])
    }
    const seen = this.#writesSeenBy(reader)
    const stale = seen.find((write) => precedes(this.#removerOf(write)))
    if (stale !== undefined)
      return report(`${stale.writes} was seen after a later write was acknowledged`, [
        stale,
        this.#removerOf(stale),
        reader,
      ])
    // Late siblings alone are like an absent key: something must have removed the last acknowledged value.
    if (seen.some((write) => !precedes(this.#successors.get(write)))) return undefined
    if (this.#removalsBefore(reader).length > 0) return undefined
    return report('an acknowledged write is missing', [...seen, missed(), reader])
  }

  /** Each acknowledged write on an absent key needs a removal of its own. This is a bipartite matching. */
  #findSharedAbsence(): string | undefined {
    const creators = new Map<Operation | undefined, Operation>()
    // A removal is of no use if an acknowledged write still found its value, or a value that it would have replaced.
    const isUsable = (removal: Operation | undefined) =>
      removal === undefined ||
      (!this.#replacers.has(removal) &&
        (isAcknowledged(removal) || !this.#writesSeenBy(removal).some((write) => this.#replacers.has(write))))
    const assign = (write: Operation, tried: Set<Operation | undefined>): boolean => {
      const removals = this.#removalsBefore(write).filter(isUsable)
      for (const removal of removals.sort((a, b) => Number(creators.has(a)) - Number(creators.has(b)))) {
        if (tried.has(removal)) continue
        tried.add(removal)
        const rival = creators.get(removal)
        if (rival !== undefined && !assign(rival, tried)) continue
        creators.set(removal, write)
        return true
      }
      return false
    }
    return firstOf(this.#acknowledged, (write) => {
      const tried = new Set<Operation | undefined>()
      if (write.saw?.length !== 0 || assign(write, tried)) return undefined
      const rivals = [...tried].flatMap((removal) => [removal, creators.get(removal)])
      return report('more acknowledged writes found the key absent than removals allow', [...rivals, write])
    })
  }

  /** The removals that can explain why `reader` found no current value. */
  #removalsBefore(reader: Operation): (Operation | undefined)[] {
    return this.#removals.filter(
      (removal) =>
        removal !== reader &&
        (removal === undefined || (removal.expiresAfter ?? removal.invokedAt) <= reader.answeredAt) &&
        (this.#successors.get(removal)?.answeredAt ?? reader.invokedAt) >= reader.invokedAt,
    )
  }

  /** The write after whose acknowledgement the value of `write` must be gone. */
  #removerOf(write: Operation): Operation | undefined {
    return (this.#hasSiblings && !isAcknowledged(write) ? this.#replacers : this.#successors).get(write)
  }

  #writesSeenBy(operation: Operation): Operation[] {
    return valuesSeenBy(operation).flatMap((value) => this.#writers.get(value) ?? [])
  }
}

function findWrongCount(operations: readonly CounterOperation[]): string | undefined {
  const increments = operations.filter(mayHaveEffect)
  const counted = operations.filter((each) => isAnswered(each) && each.count !== undefined)
  const acknowledged = counted.filter(isAcknowledged)
  return firstOf(counted, (each) => {
    const count = each.count!
    const step = Number(isAcknowledged(each))
    const twin = acknowledged.find((other) => other !== each && other.count === count)
    if (step === 1 && twin !== undefined)
      return report('two acknowledged increments returned the same result', [twin, each])
    const missed = acknowledged.find((other) => other.answeredAt < each.invokedAt && other.count! + step > count)
    if (missed !== undefined) return report('an acknowledged increment is missing', [missed, each])
    const possible = increments.filter(({ invokedAt }) => invokedAt <= each.answeredAt).length
    return count > possible ? report(`only ${possible} increments can have taken effect`, [each]) : undefined
  })
}

const isAcknowledged = ({ outcome }: Request): boolean => outcome === 'acknowledged'
const isAnswered = ({ outcome }: Request): boolean => outcome === 'acknowledged' || outcome === 'unchanged'
const mayHaveEffect = ({ outcome }: Request): boolean => outcome === 'acknowledged' || outcome === 'unknown'
const valuesSeenBy = ({ saw }: Operation): readonly string[] => (typeof saw === 'object' ? saw : [])

function byKey<T extends Request>(history: readonly T[]): T[][] {
  const groups = new Map<string, T[]>(history.map(({ key }) => [key, []]))
  for (const each of history) groups.get(each.key)!.push(each)
  return [...groups.values()]
}

function firstOf<T>(items: readonly T[], find: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const found = find(item)
    if (found !== undefined) return found
  }
  return undefined
}

function report(problem: string, involved: readonly ((Operation & CounterOperation) | undefined)[]): string {
  const operations = [...new Set(involved)].filter((each) => each !== undefined)
  operations.sort((a, b) => a.invokedAt - b.invokedAt)
  return [`${operations[0]!.key}: ${problem}`, ...operations.map(describe)].join('\n  ')
}

function describe(operation: Operation & CounterOperation): string {
  const { client, invokedAt, answeredAt, outcome, writes, expiresAfter, saw, count } = operation
  const facts = [
    saw !== undefined && (saw === 'present' ? 'saw a value' : `saw [${saw}]`),
    writes !== undefined && (writes === null ? 'delete' : `write ${writes}`),
    expiresAfter !== undefined && `expires after ${expiresAfter.toFixed(1)}`,
    count !== undefined && `count ${count}`,
    outcome,
  ]
  const end = outcome === 'unknown' ? '?' : answeredAt.toFixed(1)
  return `${invokedAt.toFixed(1)} to ${end}: client ${client}: ${facts.filter(Boolean).join(', ')}`
}
