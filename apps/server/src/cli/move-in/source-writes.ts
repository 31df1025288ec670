import type { Argument } from '../../rdb/rdb-format.js'
import { keyLabel } from './key-scan.js'
import type { ReplicationPosition } from './replication-position.js'

/*
 * Writes replicated from a source Redis, and functions that split them until they fit the Caskade node's transaction
 * limits.
 */

export interface SourceWrite {
  /** The command's name, in lower case. */
  readonly name: string
  readonly database: number
  readonly argv: readonly Argument[]
  readonly keys: readonly Argument[]
  /**
   * Replication position to resume from if only the writes before this one are applied. `undefined` if resuming there
   * requires a full reload.
   */
  readonly from: ReplicationPosition | undefined
  /** Whether this write belongs to the same source transaction as the preceding write. */
  readonly continuesTransaction: boolean
}

/**
 * Limits above which a transaction is split, if possible. A cluster accepts 12 MiB per transaction, and locks each key.
 */
const transactionBytesMax = 8 << 20
const transactionKeysMax = 1000
const transactionArgsMax = 200_000
/**
 * A rejected command is split into commands with fewer members only if it reaches one of these limits. A smaller
 * command was not rejected for its size, so its halves would be rejected too.
 */
const splitMembersMin = 1000
const splitBytesMin = 1 << 20
const namedKeysMax = 3

/** Commands that can be split by item, with the index of the first item and the number of arguments per item. */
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

/**
 * Decodes a command name, option or number to lower case. Returns an empty string if the argument is missing or longer
 * than 20 bytes.
 */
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

/** Formats a write for a message, as its command name and first keys. */
export function writeLabel({ name, database, argv, keys }: SourceWrite): string {
  const named = keys.length === 0 ? [argv[1] ?? argv[0]!] : keys.slice(0, namedKeysMax)
  const labels = named.map((key, i) => keyLabel(i === named.length - 1 ? database : 0, key))
  return `${name.toUpperCase()} ${labels.join(', ')}${keys.length > namedKeysMax ? ' and other keys' : ''}`
}

export type Halves = readonly [readonly SourceWrite[], readonly SourceWrite[]]

/**
 * Splits the writes in two at a boundary between source transactions. Returns `undefined` if there is only one
 * transaction.
 */
export function splitBetweenTransactions(writes: readonly SourceWrite[]): Halves | undefined {
  const starts = [...writes.keys()].filter((at) => at > 0 && !writes[at]!.continuesTransaction)
  const at = starts[starts.length >> 1]
  return at === undefined ? undefined : [writes.slice(0, at), writes.slice(at)]
}

/**
 * Splits the writes in two: between transactions if possible, else between commands, else between one command's items.
 * Returns `undefined` if they cannot be split.
 */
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
  // An import that is interrupted between the two halves replays the entire command when it resumes. A list push is not
  // idempotent, so it gets no resume position (`from`), and such an interruption reloads all data instead.
  const from = name.includes('push') ? undefined : write.from
  return [[part(0, count >> 1)], [{ ...part(count >> 1, count), from }]]
}
