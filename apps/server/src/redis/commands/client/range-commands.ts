import { compareBytes, type Entry, keyBytesMax, keysWithin } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { type KeyRange, keyName, visibleRanges } from '../../../keyspace/keys.js'
import { decodeOrder, encodeOrder } from '../../../keyspace/list-order-format.js'
import { leaseWaitMs } from '../../../routing/database/ranges/leased-work.js'
import type { EntryPage } from '../../../routing/multi-master/bucket-listing.js'
import { pageBytesMax } from '../../../routing/request/response-limits.js'
import type { ListedRange } from '../../../routing/strong/cluster-scans.js'
import type { Reply } from '../../command.js'
import { syntaxError } from '../../command-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'
import { failureReply } from './failure-reply.js'
import { checkDatabase, partitionsIn, wholeNumber } from './record-arguments.js'
import { writeRecord } from './record-commands.js'

const pageRecordsMax = 1000
const clearPollMs = 50
const noKey = new Uint8Array()

const isBefore = (key: Uint8Array, end: Uint8Array | undefined) => end === undefined || compareBytes(key, end) < 0
const visibleRangeOf = (key: Uint8Array) =>
  visibleRanges.find(({ gte, lt }) => !isBefore(key, gte) && isBefore(key, lt))

/**
 * Returns the parts of the key range in the first two arguments that belong to database 0. This leaves out internal
 * records and the keys of other databases.
 */
function rangesOf(args: CommandArguments): KeyRange[] {
  const [from, to] = [args.view(1), args.view(2)]
  return visibleRanges.flatMap(({ gte, lt }) => {
    const part = keysWithin({
      lower: isBefore(from, gte) ? gte : from,
      upper: to.length > 0 && isBefore(to, lt) ? to : lt,
    })
    return part === undefined ? [] : [{ gte: part.lower, lt: part.upper }]
  })
}

/** Parses the optional arguments of CASKADE.SCAN. */
function scanOptions(
  { node }: Session,
  args: CommandArguments,
): Pick<ListedRange, 'atMajority' | 'order' | 'only' | 'partitions' | 'within'> {
  const atMajority = args.count > 7 && args.is(7, 'majority')
  const at = atMajority ? 8 : 7
  if (args.count === at) return { atMajority, order: 'store' }
  if (args.count === at + 1 && args.is(at, 'ordered')) return { atMajority, order: 'key' }
  if (args.count === at + 1 && args.is(at, 'unordered')) return { atMajority, order: 'any' }
  if (args.count === at + 1 && args.is(at, 'strong')) return { atMajority, order: 'store', only: 'strong' }
  if (args.count !== at + 4 || !args.is(at, 'multimaster') || node.router.strong === undefined)
    throw new RangeError(
      'syntax error, the optional arguments of CASKADE.SCAN are [MAJORITY] [ORDERED | UNORDERED | STRONG | MULTIMASTER digits gte lt], and MULTIMASTER needs a cluster',
    )
  const [digits, gte, lt] = [1, 2, 3].map((i) => Buffer.from(args.view(at + i))) as [Buffer, Buffer, Buffer]
  const partitions = partitionsIn(digits, node.localMember!.partitionCount)
  return {
    atMajority,
    order: 'store',
    only: 'multi-master',
    partitions,
    within: { gte, lt: lt.length > 0 ? lt : undefined },
  }
}

/**
 * CASKADE.SCAN gte lt cursor limit forward|reverse keys|values [MAJORITY]
 * [ORDERED | UNORDERED | STRONG | MULTIMASTER digits gte lt]
 */
export const scan = (session: Session, args: CommandArguments): Promise<Reply> =>
  nextPage(session, args).catch((error: unknown) => failureReply(session.node, 'caskade.scan', error))

async function nextPage(session: Session, args: CommandArguments): Promise<Reply> {
  const { node, database, user } = session
  checkDatabase(database)
  const limit = Math.max(1, wholeNumber(args, 4, 'the limit', pageRecordsMax))
  const options = { limit, reverse: args.is(5, 'reverse'), keysOnly: args.is(6, 'keys'), ...scanOptions(session, args) }
  const parts = rangesOf(args)
  const bounds = parts.length === 0 ? undefined : { database: 0, gte: parts[0]!.gte, lt: parts.at(-1)!.lt }
  // With ORDERED or UNORDERED, a cursor begins with its order. Otherwise it is only a key.
  const hasOrder = options.order !== 'store'
  const cursor = args.view(3)
  const [resumed, key] = hasOrder && cursor.length > 0 ? decodeOrder(keyName(cursor)) : []
  const after = key === undefined ? cursor : Buffer.from(key, 'latin1')
  let order = resumed ?? (options.reverse && hasOrder ? 'key' : options.order)
  // In the order of the stores, the keys of the default bucket lie in all parts.
  const isWhole =
    bounds !== undefined &&
    (hasOrder || (options.only !== 'strong' && (node.router.clusterParts?.listing.bucketsIn(bounds).length ?? 0) > 0))
  const ranges: KeyRange[] = isWhole ? [bounds] : options.reverse ? parts.reverse() : parts
  const first =
    after.length === 0 || isWhole ? 0 : ranges.findIndex(({ gte }) => visibleRangeOf(gte) === visibleRangeOf(after))
  if (first < 0 || after.length > keyBytesMax || resumed === 'store')
    throw new RangeError('invalid start key: pass the last key of the previous page of this range')
  const entries: Entry[] = []
  let last: Uint8Array | undefined
  for (let i = first; i < ranges.length && last === undefined; i++) {
    // A scan of a whole bucket could outlast the client's timeout, so the client does it in steps.
    const range = { ...options, ...ranges[i], order, needsKeyIndex: true, bytesMax: pageBytesMax }
    let page = await (i === first
      ? node.router.list({ ...range, ...(after.length > 0 && { after }) }, session.deadline)
      : node.router.list(range))
    // The reply includes the key after which the scan resumes. For a user with ACL restrictions, that key must lie
    // inside the requested range, or it could reveal a key that the user may not read.
    const endsOutside = ({ last }: EntryPage) =>
      user.isRestricted && last !== undefined && (isBefore(last, ranges[i]!.gte) || !isBefore(last, ranges[i]!.lt))
    while (endsOutside(page) && page.entries.length === 0) {
      if (session.closed) throw new RangeError('the connection is closed')
      await session.node.router.runtime.nextTurn()
      // Few keys may lie in `within`, so look for any key of the range.
      page = await node.router.list({ ...range, within: undefined, after: page.last, order: page.order })
    }
    entries.push(...page.entries)
    last = endsOutside(page) ? page.entries.at(-1)!.key : page.last
    if (hasOrder) order = page.order ?? 'key'
  }
  const head = Buffer.from(hasOrder && order !== 'any' ? encodeOrder(order!) : '')
  return (out) => {
    out.array(1 + entries.length)
    out.bulkBytes(last === undefined ? noKey : Buffer.concat([head, last]))
    for (const entry of entries) {
      out.array(2)
      out.bulkBytes(entry.key)
      writeRecord(out, entry, node.time.offsetMs)
    }
  }
}

/**
 * CASKADE.CLEAR gte lt [handle]. Deletes a key range in one atomic write, and replies 1. If that is not possible, it
 * replies 0, and the client must delete the keys individually.
 */
export function clear({ node, database, user, link }: Session, args: CommandArguments, out: ReplyWriter): void {
  if (args.count > 4) return void out.error(syntaxError)
  checkDatabase(database)
  node.users.log.action(user.name, 'caskade.clear', link.address)
  out.integer(Number(node.router.clearRanges(rangesOf(args))))
}

/**
 * Runs CASKADE.CLEAR in a cluster. If the client passes a job handle, the deletion runs as a cluster-wide background
 * job that the client polls: see docs/internals/cluster/range-jobs.md#the-clients-clear.
 */
export function clearInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  if (args.count !== 4 || !session.node.localMember!.hasTopology) return void clear(session, args, out)
  checkDatabase(session.database)
  const [gte, lt] = [1, 2].map((at) => Buffer.from(args.view(at))) as [Buffer, Buffer]
  const bounds = keysWithin({ lower: gte, upper: lt.length > 0 ? lt : undefined })
  if (bounds === undefined) return void out.integer(1)
  return pollClear(session, { gte: bounds.lower, lt: bounds.upper }, args.text(3)).catch((error: unknown) =>
    failureReply(session.node, 'caskade.clear', error),
  )
}

async function pollClear({ node, user, link, deadline }: Session, range: KeyRange, handle: string): Promise<Reply> {
  const { runtime, localMember, clusterParts, env, multiMaster } = node.router
  const strong = node.router.strong!
  const polled = await strong.clientClears.longPoll(handle, clearPollMs)
  if (polled === undefined) {
    await strong.checkLeaders(range, deadline)
    node.users.log.action(user.name, 'caskade.clear', link.address)
    const first = strong.clientClears.add(async ({ isValid, confirm }) => {
      // A non-empty `handle` identifies an earlier deletion job that this node does not know, and that may still be
      // running on another node. Do not report completion until that job must have stopped. This takes two lease
      // periods: one for the job's own lease to expire, and one for the leases that it gave to the leaders.
      const lateMs = clusterParts!.listing.bucketsIn(range).length > 0 ? env.cluster!.jobs.lateDeletionMs : 0
      const earlier = handle === '' ? undefined : runtime.sleep(2 * leaseWaitMs + lateMs)
      const watcher = { isWanted: isValid, confirm }
      const error = await strong
        .deleteKeys({ database: 0, ...range }, watcher)
        .then(() => multiMaster!.clear(range, {}, watcher))
        .catch((error: unknown) => error)
      const mustRestart = error !== undefined && (!isValid() || localMember!.isClosed)
      await earlier
      return { error, mustRestart }
    })
    return (out) => out.bulkText(first)
  }
  const { result } = polled
  // If the deletion job must restart, reply with its handle (its id for polling) as if it were still running. This node
  // has already forgotten the job, so the client's next poll with that handle starts a new one.
  if (result === undefined || result.mustRestart) return (out) => out.bulkText(polled.handle)
  if (result.error !== undefined) throw result.error
  return (out) => out.integer(1)
}
