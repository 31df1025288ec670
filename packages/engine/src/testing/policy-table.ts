import type { CompactionChoice, Levels, PolicyTable } from '../lsm/compaction/policy-tables.js'

/** Returns a key as a plain `Uint8Array`, which `toEqual` distinguishes from a `Buffer`. */
export const keyOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text))

/** Returns the metadata of a table with 100 records and 100 bytes. `keys` is its key range, such as `'a-c'`. */
export function tableOf(number: number, keys: string, fields: Partial<PolicyTable> = {}): PolicyTable {
  const [smallest, largest = smallest] = keys.split('-') as [string, string?]
  return {
    number,
    smallestKey: keyOf(smallest),
    largestKey: keyOf(largest),
    fileBytes: 100,
    entries: 100,
    tombstones: 0,
    smallestSequence: 1,
    largestSequence: 1,
    ...fields,
  }
}

/** Returns the field of a table whose range tombstones span `[lower, upper)`. */
export const rangeOf = (lower: string, upper?: string): Pick<PolicyTable, 'rangeSpan'> => ({
  rangeSpan: { lower: keyOf(lower), upper: upper === undefined ? undefined : keyOf(upper) },
})

/** Returns seven levels, of which only the given ones have tables. */
export const levelsOf = (tables: Record<number, readonly PolicyTable[]>): Levels =>
  Array.from({ length: 7 }, (_, level) => tables[level] ?? [])

/** Returns one key for each character. */
export const keysOf = (characters: string): Uint8Array[] => [...characters].map(keyOf)

/** Returns the numbers from 1 to `count`. */
export const numbersUpTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

/** Returns the choice to rewrite tables. `splitKeys` has one character for each key. */
export const mergeOf = (
  inputs: number[],
  outputLevel: number,
  isBottommost = false,
  splitKeys?: string,
): CompactionChoice => ({
  inputs,
  outputLevel,
  isBottommost,
  isTrivialMove: false,
  ...(splitKeys !== undefined && { splitKeys: keysOf(splitKeys) }),
})

/** Returns the choice to move tables without rewriting them. */
export const moveOf = (inputs: number[], outputLevel: number, isBottommost = false): CompactionChoice => ({
  inputs,
  outputLevel,
  isBottommost,
  isTrivialMove: true,
})
