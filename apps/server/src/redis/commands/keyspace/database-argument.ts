import { databaseCount } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { int32Argument } from '../../command-replies.js'
import { readInteger } from '../../integer-text.js'
import type { ReplyWriter } from '../../reply-writer.js'

/** Parses argument `index` as a database number, or returns `undefined` if it is invalid. */
export function namedDatabase(args: CommandArguments, index: number): number | undefined {
  const database = readInteger(args.bytes, args.start(index), args.end(index))
  return database >= 0 && database < databaseCount ? database : undefined
}

/** Parses argument `index` as a database number. Returns `undefined` after writing an error reply. */
export function databaseArgument(args: CommandArguments, index: number, out: ReplyWriter): number | undefined {
  const database = namedDatabase(args, index)
  if (database === undefined && !Number.isNaN(int32Argument(args, index, out)))
    out.error('ERR DB index is out of range')
  return database
}
