import { type PartitionStore, unappliedKeys } from '@caskade/cluster'
import { firstIndex } from '@caskade/cluster/internal'
import { compareBytes, type Entry, type ScanOptions, scanRange } from '@caskade/engine'
import { listing, Pause } from '@caskade/engine/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Command } from '../command.js'
import type { ReplyWriter } from '../reply-writer.js'
import { runKeyless } from './body-run.js'
import type { CommandHost } from './command-host.js'

/*
 * In a cluster with one partition, the leader has all keys. So KEYS, SCAN, DBSIZE and RANDOMKEY can run there in the middle of a
 * script or an EXEC. If that is a large command, the store of its thread asks the leader for the keys.
 */

/** To pass so many keys takes as long as the work on a page. */
const keysPerPage = 32

/** Whether a command over all keys can be a part of a script or an EXEC in this cluster: see leader-listing.ts. */
export const listsAtLeader = ({ partitionCount }: CommandHost, { isWholeKeyspace, isWrite }: Command): boolean =>
  isWholeKeyspace === true && !isWrite && partitionCount === 1

/** Whether the command goes to the leader with an EXEC. */
export const isForwarded = (node: CommandHost, command: Command): boolean =>
  command.runOnKeys !== undefined || listsAtLeader(node, command)

/** The error of a command over all keys inside MULTI, in a cluster. */
export const wholeKeyspaceInMultiError = ({ name, isWrite }: Command): string =>
  `ERR ${name.toUpperCase()} uses all keys, which a transaction cannot do in a cluster of several nodes: send it by itself${isWrite ? '' : ', or use a cluster with --partitions 1'}`

/** Runs a command of `listsAtLeader` as a part of the command that the leader is running. */
export function listAtLeader(
  node: CommandHost,
  command: Command,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  const { capabilities } = node.store
  const store = { capabilities, scan: scanWithPendingWrites(node, node.partitions!.runningStore!) }
  runKeyless(node, command, { node: { ...node, store }, database, inExecOrScript: true }, args, out)
}

/** Those within the range, in its order. */
function* within(sorted: readonly Uint8Array[], range: ScanOptions): Generator<Uint8Array, undefined> {
  const { lower, upper } = scanRange(range)
  const start = firstIndex(sorted, (key) => lower !== undefined && compareBytes(key, lower) < 0)
  const end = firstIndex(sorted, (key) => upper === undefined || compareBytes(key, upper) < 0)
  for (let i = 0; i < end - start; i++) yield sorted[range.reverse === true ? end - 1 - i : start + i]!
}

/** Scans the store with the writes that it does not have yet: those of the running command, and those before it. */
function scanWithPendingWrites({ store, collections }: CommandHost, view: PartitionStore) {
  const written = unappliedKeys(view)
  const budget = collections.budget?.mayOffload ? collections.budget : undefined
  const count = (keys: number): void => budget?.add(Math.ceil(keys / keysPerPage), 0)
  count(written.length)
  const isLive = ({ expiresAt }: Entry) => expiresAt === 0 || expiresAt > view.nowMs

  /** Reading a written key also makes the reply wait until it is committed. */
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
