import { type BorrowedRecord, collectionTypeOf, versionOf, withMembers, withoutHead } from '@caskade/engine'
import { clockExpiryOf } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { databaseOf, hiddenViewOf } from '../../../keyspace/key-view.js'
import { applyWrites, failedConditions } from '../../../keyspace/operations.js'
import type { BucketEntry } from '../../../routing/multi-master/multi-master.js'
import type { CommandContext } from '../../command-context.js'
import { prefetchLaterKeys } from '../../command-prefetch.js'
import { lookup } from '../../command-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import { checkDatabase, readTail, tail, WriteArguments, writeTail } from './record-arguments.js'
import { runOnce } from './write-lanes.js'

const conditionFailed = -1
const operations = new WriteArguments()

/** CASKADE.READ key [key …] level since */
export function read(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  checkDatabase(databaseOf(context.store))
  const keys = args.count - 1 - readTail
  out.array(keys)
  for (let i = 1; i <= keys; i++) {
    prefetchLaterKeys(context.store, args, i, keys + 1)
    const record = lookup(context, args, i)
    const isHead = record !== undefined && collectionTypeOf(record.tag) !== undefined
    writeBorrowed(
      out,
      isHead ? withMembers(hiddenViewOf(context.store), args.view(i), record) : record,
      context.time.offsetMs,
    )
  }
}

function writeBorrowed(out: ReplyWriter, record: BorrowedRecord | undefined, offsetMs: number): void {
  out.array(record === undefined ? 0 : 4)
  if (record === undefined) return
  out.integer(versionOf(record))
  out.integer(record.expiresAt && record.expiresAt - offsetMs)
  out.integer(record.tag)
  out.bulk(record.bytes, record.valueStart, record.valueEnd)
}

export function writeRecord(out: ReplyWriter, record: BucketEntry, offsetMs: number): void {
  const { context, siblings } = record
  out.array(siblings ? 6 : context ? 5 : 4)
  out.integer(record.version)
  out.integer(record.expiresAt && clockExpiryOf(offsetMs, record.expiresAt))
  out.integer(record.tag)
  out.bulkBytes(withoutHead(record).value)
  if (context !== undefined) out.bulkBytes(context)
  if (siblings === undefined) return
  out.array(siblings.length)
  for (const { tag, value } of siblings) {
    out.array(2)
    out.integer(tag)
    out.bulkBytes(value)
  }
}

/**
 * CASKADE.WRITE (key action value ttl condition) … level since lane serial again
 *
 * `lane` and `serial` form an optional idempotency token, and `again` marks a retry.
 */
export function write(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const { store, now } = context
  checkDatabase(databaseOf(store))
  operations.reset(args)
  const run = () => (failedConditions(store, operations) ? conditionFailed : applyWrites(store, operations, now, true))
  if (args.length(args.count - writeTail + tail.lane) > 0) out.integer(runOnce(context, args, run))
  else out.integer(operations.keyCount === 1 ? run() : store.atomic(run))
}
