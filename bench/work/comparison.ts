import { type FunctionName, type FunctionWork, labelOf } from './function-work.js'

export interface Change {
  readonly label: string
  readonly before: number
  readonly after: number
}

/** Ways to recognize a function in another build, from the strictest on: it may have a new file, a new class, or both. */
const identities: readonly ((name: FunctionName) => string)[] = [
  labelOf,
  ({ owner, name }) => `${owner}.${name}`,
  ({ file, name }) => `${file} ${name}`,
  ({ name }) => name,
]

/** The functions whose tokens differ between two builds, from the largest rise to the largest fall. */
export function changesBetween(before: readonly FunctionWork[], after: readonly FunctionWork[]): Change[] {
  const [unmatchedBefore, unmatchedAfter] = [new Set(before), new Set(after)]
  const changes: Change[] = []
  for (const identityOf of identities) {
    const [olds, news] = [uniqueBy(unmatchedBefore, identityOf), uniqueBy(unmatchedAfter, identityOf)]
    for (const [identity, current] of news) {
      const old = olds.get(identity)
      if (old === undefined) continue
      changes.push({ label: labelOf(current), before: old.tokens, after: current.tokens })
      unmatchedBefore.delete(old)
      unmatchedAfter.delete(current)
    }
  }
  for (const old of unmatchedBefore) changes.push({ label: labelOf(old), before: old.tokens, after: 0 })
  for (const current of unmatchedAfter) changes.push({ label: labelOf(current), before: 0, after: current.tokens })
  const riseOf = (change: Change): number => change.after - change.before
  return changes.filter((change) => riseOf(change) !== 0).sort((a, b) => riseOf(b) - riseOf(a))
}

/** Leaves out the items that share their key with another. */
function uniqueBy<Item>(items: Iterable<Item>, keyOf: (item: Item) => string): Map<string, Item> {
  const [unique, seen] = [new Map<string, Item>(), new Set<string>()]
  for (const item of items) {
    const key = keyOf(item)
    if (seen.has(key)) unique.delete(key)
    else unique.set(key, item)
    seen.add(key)
  }
  return unique
}
