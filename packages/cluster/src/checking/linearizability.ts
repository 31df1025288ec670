import { anyValue } from './key-command.js'
import { type AnsweredOperation, isAnswered, type KeyOperation } from './key-operation.js'
import { OrderSearch, type Verdict } from './order-search.js'

export interface LinearizabilityResult {
  /**
   * The outcome of the linearizability check. `undecided` means that no violation was found, but for at least one key
   * the search for a valid order gave up after `statesMax` states.
   */
  readonly verdict: Verdict
  /** The key with the violation, or all undecided keys. Empty if the verdict is `ok`. */
  readonly keys: readonly string[]
  /**
   * Evidence of a violation: a few operations on the key whose results contradict each other, whatever the other
   * operations returned. If a bounded search finds no such set, this lists the operations around the first result that
   * no order explains.
   */
  readonly conflict: readonly KeyOperation[]
}

/**
 * Checks whether a history is linearizable: whether each operation can take effect at one instant between its
 * invocation and its response, so that all results are correct. All keys start absent. The caller must omit rejected
 * commands. If one operation's response and another's invocation have the same time, the two count as concurrent.
 *
 * Many appends with an unknown outcome can make the search slow. It is faster if such a key gets no other kinds of
 * writes, and is read at the end.
 */
export function checkLinearizability(
  operations: readonly KeyOperation[],
  { statesMax = 500_000 }: { readonly statesMax?: number } = {},
): LinearizabilityResult {
  const byKey = new Map<string, KeyOperation[]>()
  for (const operation of operations) {
    byKey.getOrInsert(operation.key, []).push(operation)
  }
  const undecided: string[] = []
  for (const [key, keyOperations] of byKey) {
    const areAnswered = keyOperations.every(isAnswered)
    for (const mayRepeat of areAnswered ? [true] : [true, false]) {
      const { verdict, stuckAt } = new OrderSearch(keyOperations, { statesMax, mayRepeat })
      if (verdict === 'violation')
        return { verdict, keys: [key], conflict: findConflict(keyOperations, stuckAt, mayRepeat) }
      if (verdict === 'undecided' && mayRepeat === areAnswered) undecided.push(key)
    }
  }
  return { verdict: undecided.length === 0 ? 'ok' : 'undecided', keys: undecided, conflict: [] }
}

/**
 * Finds a small set of operations whose results contradict each other. It widens a time window around `stuckAt`, the
 * first response that no order explains, and then drops the operations that the contradiction does not need.
 */
function findConflict(operations: readonly KeyOperation[], stuckAt: number, mayRepeat: boolean): AnsweredOperation[] {
  const answerTimes = operations
    .filter(isAnswered)
    .map(({ answeredAt }) => answeredAt)
    .sort((a, b) => a - b)
  const stuck = answerTimes.indexOf(stuckAt)
  const windowAround = (radius: number) => {
    const from = answerTimes[stuck - radius] ?? Number.NEGATIVE_INFINITY
    const to = answerTimes[stuck + radius] ?? Number.POSITIVE_INFINITY
    const later = operations.filter(({ answeredAt = Number.POSITIVE_INFINITY }) => answeredAt > from)
    const inside = later.filter(isAnswered).filter(({ invokedAt, answeredAt }) => invokedAt > from && answeredAt <= to)
    const start = from === Number.NEGATIVE_INFINITY ? null : anyValue
    const isConflict = (kept: readonly AnsweredOperation[]) => {
      const end = kept.reduce((last, { answeredAt }) => Math.max(last, answeredAt), 0)
      const known = new Set<KeyOperation>(kept)
      const begun = later
        .filter(({ invokedAt }) => invokedAt <= end)
        .map((operation) => (known.has(operation) ? operation : { ...operation, answeredAt: undefined }))
      return new OrderSearch(begun, { statesMax: 10_000, mayRepeat, start }).verdict === 'violation'
    }
    return { inside, isConflict }
  }
  for (let radius = 8; radius < 2 * answerTimes.length + 8; radius *= 2) {
    const { inside, isConflict } = windowAround(radius)
    if (isConflict(inside)) return minimizeConflict(inside, isConflict)
  }
  return windowAround(8).inside
}

/** Shrinks a conflict by removing ever smaller chunks of the list while the rest still conflicts (delta debugging). */
function minimizeConflict<T>(list: readonly T[], isConflict: (fewer: readonly T[]) => boolean): T[] {
  let kept = [...list]
  for (
    let chunkSize = Math.ceil(kept.length / 2);
    chunkSize >= 1;
    chunkSize = chunkSize === 1 ? 0 : Math.ceil(chunkSize / 2)
  )
    for (let start = 0; start < kept.length;) {
      const fewer = kept.toSpliced(start, chunkSize)
      if (isConflict(fewer)) kept = fewer
      else start += chunkSize
    }
  return kept
}

/** Formats a conflict with one line per operation, in order of invocation. */
export function describeConflict(conflict: readonly KeyOperation[]): string {
  return [...conflict]
    .sort((a, b) => a.invokedAt - b.invokedAt)
    .map(({ client, key, command: { kind, ...values }, invokedAt, answeredAt, result }) => {
      const call = [kind, key, ...Object.values(values).map((value) => JSON.stringify(value))].join(' ')
      return `${invokedAt} to ${answeredAt}: client ${client}: ${call} → ${JSON.stringify(result)}`
    })
    .join('\n')
}
