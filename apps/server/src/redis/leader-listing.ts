import { type PartitionStore, unappliedKeys } from '@caskade/cluster'
import { type Entry, LimitError, type ScanOptions, type Store } from '@caskade/engine'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { Command } from './command.js'
import { runCommand } from './command-run.js'
import type { ReplyWriter } from './reply-writer.js'
import { noConnection, type RespNode, Session } from './session.js'

/*
 * In a cluster with one partition, the leader has all keys. So KEYS, SCAN, DBSIZE and RANDOMKEY can run there in the middle of a
 * script or an EXEC.
 */

/** Runs a command of `listsAtLeader` as a part of the command that the leader is running. */
export function listAtLeader(
  node: RespNode,
  command: Command,
  database: number,
  args: CommandArguments,
  out: ReplyWriter,
): void {
  const { work } = node.collections
  if (work === undefined)
    throw new LimitError('In a cluster, a large script cannot use all keys: send KEYS, SCAN or DBSIZE by itself')
  work.needsLeader = () => true
  const { capabilities } = node.store
  const store = { capabilities, scan: scanOver(node.store, node.partitions!.running!) } as Store
  const session = new Session(0, { ...node, store, mark: node.monotonic() }, noConnection)
  session.database = database
  runCommand(session, command, args, out)
}

const isWithin = (key: Uint8Array, { gt, gte, lt, lte, prefix, after, reverse }: ScanOptions) =>
  (gt === undefined || Buffer.compare(key, gt) > 0) &&
  (gte === undefined || Buffer.compare(key, gte) >= 0) &&
  (lt === undefined || Buffer.compare(key, lt) < 0) &&
  (lte === undefined || Buffer.compare(key, lte) <= 0) &&
  (prefix === undefined || Buffer.compare(key.subarray(0, prefix.length), prefix) === 0) &&
  (after === undefined || Buffer.compare(key, after) === (reverse === true ? -1 : 1))

/** Scans the store with the writes that it does not have yet: those of the running command, and those before it. */
function scanOver(store: Store, view: PartitionStore) {
  // Reading them also makes the reply wait until they are committed.
  const written = unappliedKeys(view).map((key) => ({ key, entry: view.getEntry(key) }))
  const isLive = ({ expiresAt }: Entry) => expiresAt === 0 || expiresAt > view.nowMs

  function* merged(range: ScanOptions): Generator<Entry | undefined> {
    const order = (a: Uint8Array, b: Uint8Array) => Buffer.compare(a, b) * (range.reverse === true ? -1 : 1)
    const newer = written.filter(({ key }) => isWithin(key, range)).sort((a, b) => order(a.key, b.key))
    let at = 0
    for (const stored of store.scan(range)) {
      while (at < newer.length && order(newer[at]!.key, stored.key) < 0) yield newer[at++]!.entry
      yield at < newer.length && order(newer[at]!.key, stored.key) === 0 ? newer[at++]!.entry : stored
    }
    while (at < newer.length) yield newer[at++]!.entry
  }

  return function* ({ limit = Number.POSITIVE_INFINITY, ...range }: ScanOptions = {}): Iterable<Entry> {
    let count = 0
    for (const entry of merged(range)) {
      if (entry === undefined || !isLive(entry)) continue
      if (count++ === limit) return
      yield entry
    }
  }
}
