import type { SeededRandom } from '@caskade/engine/testing'
import { ExactNumber, type IndexValue, type QueryOptions } from 'caskade'

// Documents and queries near the limits of an index on `a` and `b.c`, and a model of its results that shares no code with it.

const numbers = [
  ...['0', '1', '-1.5', '1.0', '0.1', '1e21', '0.30000000000000004', '1e400', '-1e-400', '9007199254740993'],
  ...['1541815603606036481', '1541815603606036482', '1541815603606036500', '-1541815603606036481'],
  ...['1000000000000000000000', '0.10000000000000000000001', '123456789.123456789012', '1.541815603606036481e18'],
  ...['1', '2', '3'].map((last) => '7'.repeat(300) + last),
]
const strings = [
  ...['', 'a', 'z{', '\u0000"', 'é😀', ': 12345678901234567890'],
  ...[255, 256, 2100].flatMap((length) => ['', 'a', 'b'].map((last) => 'z'.repeat(length) + last)),
]
const scalars = ['null', 'true', 'false', ...numbers, ...strings.map((each) => JSON.stringify(each))]

function randomField(random: SeededRandom): string {
  const list = (length: number) => Array.from({ length }, () => random.pick(scalars))
  const kind = random.below(30)
  if (kind === 0) return `[${[...list(3), ...Array.from({ length: 1001 }, (_, i) => i + 2)]}]`
  if (kind < 8) return `[${[...list(random.pick([0, 1, 4, 30])), '{}']}]`
  return kind === 8 ? '{}' : random.pick(scalars)
}

export function randomDocument(random: SeededRandom): string {
  const [a, first] = [randomField(random), randomField(random)]
  // A million combinations would take the model too long.
  const c = a.includes(',1002]') ? random.pick(scalars) : first
  const b = random.pick([`"b":{"c":${c}}`, `"b": { "c": ${c} }`, `"b.c":${c}`, `"b.c":${c}`, '"b":1'])
  return `{"a":${a},"other":${random.pick(scalars)},${b}}`
}

/** Returns a JSON number as a program would pass it to the package. */
export const numberOf = (text: string): IndexValue =>
  String(Number(text)) === text ? Number(text) : /^-?\d+$/.test(text) ? BigInt(text) : new ExactNumber(text)

const scale = 450
const scaledByText = new Map<string, bigint>()

function scaled(text: string): bigint {
  const [mantissa, exponent = '0'] = text.split('e')
  const [whole, fraction = ''] = mantissa!.split('.')
  const power = BigInt(scale + Number(exponent) - fraction.length)
  return scaledByText.getOrInsertComputed(text, () => BigInt(whole + fraction) * 10n ** power)
}

/** Parses JSON, with each number as a multiple of 10^-450. */
export const exactValueOf = (json: string): unknown =>
  JSON.parse(json, (_, value, { source }) => (typeof value === 'number' ? scaled(source!) : value))

export function randomQuery(random: SeededRandom): QueryOptions {
  const value = (): IndexValue => {
    const json = random.pick(scalars)
    return numbers.includes(json) ? numberOf(json) : JSON.parse(json)
  }
  const eq = Array.from({ length: random.pick([0, 0, 1, 1, 2]) }, value)
  const bounds = random.pick([[], ['gt'], ['gte'], ['lt'], ['lte'], ['gt', 'lte'], ['startsWith']])
  const range = bounds.map((name) => [name, name === 'startsWith' ? random.pick(strings) : value()])
  return { eq, ...(eq.length < 2 && Object.fromEntries(range)), reverse: random.chance(0.5) }
}

type Scalar = null | boolean | bigint | string

function compare(a: Scalar, b: Scalar): number {
  if (typeof a === 'string' && typeof b === 'string') return Buffer.compare(Buffer.from(a), Buffer.from(b))
  if (typeof a === 'bigint' && typeof b === 'bigint') return a < b ? -1 : Number(a > b)
  const rank = (each: Scalar) =>
    each === null ? 0 : typeof each === 'boolean' ? 1 + Number(each) : typeof each === 'bigint' ? 3 : 4
  return rank(a) - rank(b)
}

const compareRows = (a: Scalar[], b: Scalar[]): number => compare(a[0]!, b[0]!) || compare(a[1]!, b[1]!)

/** Filters and sorts the records. Returns the sorted keys of each distinct pair of values. */
export function expectedKeys(records: ReadonlyMap<string, unknown>, query: QueryOptions): string[][] {
  const { eq = [], gt, gte, lt, lte, startsWith, reverse } = query
  const exact = (value: IndexValue): Scalar =>
    value === null || typeof value === 'string' || typeof value === 'boolean' ? value : scaled(String(value))
  const scalarsOf = (field: unknown, path: number): Scalar[] => {
    const all = [field].flat().filter((each) => each === null || (typeof each !== 'object' && each !== undefined))
    const holds = (value: Scalar, bound: IndexValue | undefined, test: (order: number) => boolean) =>
      bound === undefined || test(compare(value, exact(bound)))
    return [...new Set(all as Scalar[])].filter(
      (value) =>
        holds(value, eq[path], (order) => order === 0) &&
        (path !== eq.length ||
          (holds(value, gt, (order) => order > 0) &&
            holds(value, gte, (order) => order >= 0) &&
            holds(value, lt, (order) => order < 0) &&
            holds(value, lte, (order) => order <= 0) &&
            (startsWith === undefined || (typeof value === 'string' && value.startsWith(startsWith))))),
    )
  }
  const rows = [...records].flatMap(([key, record]) => {
    const { a, b, 'b.c': c = (b as { c?: unknown }).c } = record as Record<string, unknown>
    const seconds = scalarsOf(c, 1)
    return scalarsOf(a, 0).flatMap((first) => seconds.map((second) => ({ key, values: [first, second] })))
  })
  rows.sort((a, b) => compareRows(a.values, b.values) * (reverse ? -1 : 1))
  const ties: string[][] = []
  for (const [i, { key, values }] of rows.entries())
    if (i > 0 && compareRows(rows[i - 1]!.values, values) === 0) ties.at(-1)!.push(key)
    else ties.push([key])
  return ties.map((keys) => keys.sort())
}
