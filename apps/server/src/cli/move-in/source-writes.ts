import type { Argument } from '../../rdb/rdb-format.js'
import { keyLabel } from './key-scan.js'
import type { ReplicationPosition } from './replication-position.js'

/* The writes of a source, and how they are divided until a node takes them. */

export interface SourceWrite {
  /** Of its command, in lower case. */
  readonly name: string
  readonly database: number
  readonly argv: readonly Argument[]
  readonly keys: readonly Argument[]
  /** Where the import goes on if only the writes before this one are applied. `undefined`: it must load everything again. */
  readonly from: ReplicationPosition | undefined
  /** It is in one transaction of the source with the write before it. */
  readonly continuesTransaction: boolean
}

/** One transaction at the node has at most so much, if it can be divided. A cluster takes 12 MiB, and locks each key. */
const transactionBytesMax = 8 << 20
const transactionKeysMax = 1000
const transactionArgsMax = 200_000
/** A command with fewer members and bytes is not refused for its size, so its halves would be refused too. */
const splitMembersMin = 1000
const splitBytesMin = 1 << 20
const namedKeysMax = 3

/** Commands that do the same for each of their items: the index of the first item, and the words of one. */
const itemLayouts = new Map(
  (
    [
      ['del unlink', 1, 1],
      ['mset', 1, 2],
      ['sadd srem hdel zrem xdel lpush rpush lpushx rpushx', 2, 1],
      ['hset hmset zadd', 2, 2],
      ['xack', 3, 1],
    ] as const
  ).flatMap(([names, first, step]) => names.split(' ').map((name) => [name, { first, step }] as const)),
)

/** A name, an option or a number, in lower case. Anything longer gives the empty text. */
export const lower = (arg: Argument | undefined): string =>
  arg === undefined || arg.length > 20 ? '' : Buffer.from(arg).toString().toLowerCase()

export const bytesOf = ({ argv }: SourceWrite): number => argv.reduce((sum, { length }) => sum + length, 0)

export function isLarge(writes: readonly SourceWrite[]): boolean {
  const total = (measure: (write: SourceWrite) => number) => writes.reduce((sum, write) => sum + measure(write), 0)
  return (
    total(bytesOf) > transactionBytesMax ||
    total(({ keys }) => keys.length) > transactionKeysMax ||
    total(({ argv }) => argv.length) > transactionArgsMax
  )
}

/** For messages. */
export function writeLabel({ name, database, argv, keys }: SourceWrite): string {
  const named = keys.length === 0 ? [argv[1] ?? argv[0]!] : keys.slice(0, namedKeysMax)
  const labels = named.map((key, i) => keyLabel(i === named.length - 1 ? database : 0, key))
  return `${name.toUpperCase()} ${labels.join(', ')}${keys.length > namedKeysMax ? ' and other keys' : ''}`
}

export type Halves = readonly [readonly SourceWrite[], readonly SourceWrite[]]

/** Each transaction of the source stays whole. `undefined`: there is only one. */
export function splitBetweenTransactions(writes: readonly SourceWrite[]): Halves | undefined {
  const starts = [...writes.keys()].filter((at) => at > 0 && !writes[at]!.continuesTransaction)
  const at = starts[starts.length >> 1]
  return at === undefined ? undefined : [writes.slice(0, at), writes.slice(at)]
}

/** Between transactions if possible, else between commands, else between the items of a command. */
export function splitInHalf(writes: readonly SourceWrite[]): Halves | undefined {
  if (writes.length < 2) return writes[0] && splitBetweenItems(writes[0])
  return splitBetweenTransactions(writes) ?? [writes.slice(0, writes.length >> 1), writes.slice(writes.length >> 1)]
}

function splitBetweenItems(write: SourceWrite): Halves | undefined {
  const { name, argv, keys } = write
  if (!itemLayouts.has(name)) return undefined
  let { first, step }: { first: number; step: number } = itemLayouts.get(name)!
  while (name === 'zadd' && /^(?:nx|xx|gt|lt|ch|incr)$/i.test(`${argv[first]}`)) first++
  const count = (argv.length - first) / step
  const areKeys = first === 1
  if (count < 2 || (!areKeys && count < splitMembersMin && bytesOf(write) < splitBytesMin)) return undefined
  const part = (start: number, end: number): SourceWrite => ({
    ...write,
    argv: argv.slice(0, first).concat(argv.slice(first + start * step, first + end * step)),
    keys: areKeys ? keys.slice(start, end) : keys,
  })
  // After a break the whole command comes again. That does no harm, unless it is a push.
  const from = name.includes('push') ? undefined : write.from
  return [[part(0, count >> 1)], [{ ...part(count >> 1, count), from }]]
}
