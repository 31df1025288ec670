import type { BorrowedRecord } from '@caskade/engine'
import type { FoundValue } from '@caskade/engine/internal'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { CommandContext } from './command-context.js'
import { readInteger } from './integer-text.js'
import { asString } from './record-type.js'
import type { ReplyWriter } from './reply-writer.js'

export const syntaxError = 'ERR syntax error'
export const notInteger = 'ERR value is not an integer or out of range'
export const stringTooLong = 'ERR string exceeds maximum allowed size (proto-max-bulk-len)'

/**
 * Returns the record whose key is argument `index`, and counts a keyspace hit or miss. The record is valid until the
 * next call to the store.
 */
export function lookup(context: CommandContext, args: CommandArguments, index: number): BorrowedRecord | undefined {
  const { store, counters } = context
  const record = store.borrow(args.bytes, args.start(index), args.end(index))
  if (record === undefined) counters.keyspaceMisses++
  else counters.keyspaceHits++
  return record
}

/**
 * Like `lookup`, but throws `WrongTypeError` unless the record is a string or missing. Call before the command writes.
 */
export const lookupString = (context: CommandContext, args: CommandArguments, index: number) =>
  asString(lookup(context, args, index))

/**
 * Writes the reply to a GET, on every path, and counts the hit or miss. The value must be a string. Returns false,
 * without any effect, if a `FoundValue` is malformed.
 */
export function replyToGet(
  counters: CommandContext['counters'],
  value: Pick<BorrowedRecord, 'bytes' | 'valueStart' | 'valueEnd'> | FoundValue | undefined,
  out: ReplyWriter,
): boolean {
  if (value === undefined) {
    out.null()
    counters.keyspaceMisses++
    return true
  }
  if ('valueEnd' in value) out.bulk(value.bytes, value.valueStart, value.valueEnd)
  else if (!out.bulkFound(value)) return false
  counters.keyspaceHits++
  return true
}

export function ownValue(record: BorrowedRecord): Uint8Array {
  // `Buffer`'s own `slice` would return a view instead of a copy.
  return Uint8Array.prototype.slice.call(record.bytes, record.valueStart, record.valueEnd)
}

/** Parses argument `index` as a 64-bit integer. If it is invalid, writes an error reply and returns NaN. */
export function integerArgument(args: CommandArguments, index: number, out: ReplyWriter, message = notInteger): number {
  const value = readInteger(args.bytes, args.start(index), args.end(index))
  if (Number.isNaN(value)) out.error(message)
  return value
}

/** Parses argument `index` as a 32-bit integer. If it is invalid, writes an error reply and returns NaN. */
export function int32Argument(args: CommandArguments, index: number, out: ReplyWriter): number {
  const value = integerArgument(args, index, out)
  if (value >= -(2 ** 31) && value < 2 ** 31) return value
  if (!Number.isNaN(value)) out.error('ERR value is out of range, value must between -2147483648 and 2147483647')
  return Number.NaN
}

export function helpReply(out: ReplyWriter, name: string, lines: readonly string[]): void {
  const all = [
    `${name.toUpperCase()} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:`,
    ...lines,
    'HELP',
    '    Print this help.',
  ]
  out.array(all.length)
  for (const line of all) out.simple(line)
}
