import { firstIndex, type PartitionStore, unappliedKeys } from '@caskade/cluster/internal'
import { compareBytes, type Entry, type ScanOptions, scanRange } from '@caskade/engine'
import { listing, Pause } from '@caskade/engine/internal'
import { bucketLabel, databaseAdvice, strongBucketAdvice } from '../../keyspace/bucket-table.js'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { rangeUnder } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import { limitReply } from '../caskade-limits.js'
import type { Command } from '../command.js'
import { errorReply } from '../error-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import { runKeyless } from './body-run.js'
import type { CommandHost } from './command-host.js'

/*
 * Runs KEYS, SCAN, DBSIZE and RANDOMKEY at a leader, inside a script or an EXEC. This works only in a cluster with one
 * partition, whose leader has all keys. If the script or EXEC is too expensive for the leader's event loop, it runs in
 * a worker thread, which fetches the keys from the leader.
 */

/** Number of scanned keys that `LeaderBudget` counts as one B-tree page access, because they take about as long. */
const keysPerPage = 32

/**
 * Whether this is a whole-keyspace command, such as KEYS, that a leader can run inside a script or an EXEC. The command
 * must only read, and the cluster must have a single partition, so that one leader has all keys.
 */
export const listsAtLeader = ({ partitionCount }: CommandHost, { isWholeKeyspace, isWrite }: Command): boolean =>
  isWholeKeyspace === true && !isWrite && partitionCount === 1

/** Whether a queued command is forwarded to the leader as part of its EXEC. */
export const isForwarded = (node: CommandHost, command: Command): boolean =>
  command.runOnKeys !== undefined || listsAtLeader(node, command)

/** Returns the error for a whole-keyspace command inside MULTI in a cluster. */
export const wholeKeyspaceInMultiError = ({ name, isWrite }: Command): string =>
  `ERR ${name.toUpperCase()} uses all keys, which a transaction cannot do in a cluster of several nodes: send it by itself${isWrite ? '' : ', or use a cluster with --partitions 1'}`

/**
 * Runs a read of the whole keyspace, such as KEYS or SCAN, inside the script or EXEC that the leader is running. The
 * command must satisfy `listsAtLeader`. If its reply would omit multi-master keys, the script or EXEC is rolled back.
 */
export function listAtLeader(
  node: CommandHost,
  command: Command,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  const refusal = database === 0 ? omissionError(node, command, args) : undefined
  // Any key is a right reply to RANDOMKEY, but "no key" is not.
  if (refusal !== undefined && command.name !== 'randomkey') {
    limitReply(out, refusal)
    return
  }
  const start = out.length
  const { capabilities } = node.store
  const store = { capabilities, scan: scanWithPendingWrites(node, node.leader!.runningStore!) }
  runKeyless(node, command, { node: { ...node, store }, database, inExecOrScript: true }, args, out)
  if (refusal === undefined || !/^(_|\$-)/.test(out.bytes.toString('latin1', start, start + 2))) return
  out.cut(start)
  limitReply(out, refusal)
}

/** Returns the error reply if the command can match keys of a multi-master bucket, which the leader's store lacks. */
function omissionError({ localMember }: CommandHost, command: Command, args: CommandArguments): string | undefined {
  const [bucket] =
    localMember?.buckets?.multiMasterIn(rangeUnder(command.listedPrefix?.(args) ?? new Uint8Array())) ?? []
  if (bucket === undefined) return undefined
  const message =
    `${command.fullName.toUpperCase().replace('|', ' ')} in a script or MULTI would omit the keys of the multi-master ` +
    `${bucketLabel(bucket)}: send it by itself, ${strongBucketAdvice}, or ${databaseAdvice}`
  return errorReply(new RequestError('CASKADE_WRONG_BUCKET_KIND', message))
}

/** Yields the keys of `sorted` that lie in `range`, in the range's direction. */
function* within(sorted: readonly Uint8Array[], range: ScanOptions): Generator<Uint8Array, undefined> {
  const { lower, upper } = scanRange(range)
  const start = firstIndex(sorted, (key) => lower !== undefined && compareBytes(key, lower) < 0)
  const end = firstIndex(sorted, (key) => upper === undefined || compareBytes(key, upper) < 0)
  for (let i = 0; i < end - start; i++) yield sorted[range.reverse === true ? end - 1 - i : start + i]!
}

/**
 * Returns a scan function that merges the store with the writes not yet applied to it: those of the running command and
 * of earlier commands.
 */
function scanWithPendingWrites({ store, collections }: CommandHost, view: PartitionStore) {
  const written = unappliedKeys(view)
  const budget = collections.budget?.mayOffload ? collections.budget : undefined
  const count = (keys: number): void => budget?.add(Math.ceil(keys / keysPerPage), 0)
  count(written.length)
  const isLive = ({ expiresAt }: Entry) => expiresAt === 0 || expiresAt > view.nowMs

  /**
   * Merges the store's records with the writes that have not been applied to the store yet. If the scan reads such a
   * write, the command's reply is delayed until that write is committed.
   */
  function* merged(range: ScanOptions): Generator<Entry | undefined> {
    const direction = range.reverse === true ? -1 : 1
    const newer = within(written, range)
    let key = newer.next().value
    for (const stored of listing(store, range)) {
      if (stored instanceof Pause) {
        count(stored.work)
        continue
      }
      let isReplaced = false
      for (; key !== undefined && direction * compareBytes(key, stored.key) <= 0; key = newer.next().value) {
        isReplaced = compareBytes(key, stored.key) === 0
        yield view.getEntry(key)
      }
      if (!isReplaced) yield stored
    }
    for (; key !== undefined; key = newer.next().value) yield view.getEntry(key)
  }

  return function* ({ limit = Number.POSITIVE_INFINITY, ...range }: ScanOptions = {}): Iterable<Entry> {
    let found = 0
    for (const entry of merged(range)) {
      if (entry === undefined || !isLive(entry)) continue
      if (found++ === limit) return
      yield entry
    }
  }
}
