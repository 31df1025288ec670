import { sum } from '../runner/index.js'

export interface FunctionName {
  readonly name: string
  /** The top-level class, function or constant that contains the function, or is the function. */
  readonly owner: string
  /** The source file, without its folder. */
  readonly file: string
}

export interface FunctionWork extends FunctionName {
  readonly tokens: number
}

/** Such as `BucketTable.of (bucket-table.ts)`. */
export const labelOf = ({ name, owner, file }: FunctionName): string =>
  `${owner === name || owner === '' ? '' : `${owner}.`}${name} (${file})`

export const totalOf = (work: readonly FunctionWork[]): number => sum(work.map(({ tokens }) => tokens))

/** Adds up the entries that have the same label. The most expensive function comes first. */
export function merged(work: readonly FunctionWork[]): FunctionWork[] {
  const byLabel = new Map<string, FunctionWork>()
  for (const each of work)
    byLabel.set(labelOf(each), { ...each, tokens: each.tokens + (byLabel.get(labelOf(each))?.tokens ?? 0) })
  return [...byLabel.values()].sort((a, b) => b.tokens - a.tokens)
}
