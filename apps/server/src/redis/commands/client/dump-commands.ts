import { hasEnclosingBucket, listedFraction, loginsOf, restoreKey } from '@caskade/backup/internal'
import { keyBytesMax, valueBytesMax, valueTag } from '@caskade/engine'
import { lazyImport, storedExpiryOf, withoutUsers } from '@caskade/engine/internal'
import { syncLoaded } from '../../../backup/loading-steps.js'
import {
  bucketPage,
  bucketSettingsOf,
  type DumpPage,
  encodeEntries,
  movesOf,
  partitionsPage,
  rawPage,
} from '../../../backup/raw-listing.js'
import { loadRecords } from '../../../backup/raw-load.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { type Operation, putOf } from '../../../keyspace/operations.js'
import { RequestError } from '../../../keyspace/request-error.js'
import { BucketSettings } from '../../../routing/buckets/bucket-schema.js'
import { checkPrefix, restorableSettings } from '../../../routing/buckets/settings-rules.js'
import type { Router } from '../../../routing/router.js'
import type { Reply } from '../../command.js'
import type { Session } from '../../sessions/session.js'
import { failureReply } from './failure-reply.js'
import { partitionsIn, wholeNumber } from './record-arguments.js'

const loadSchemaChecks = lazyImport(() => import('typebox/value'))

/* The commands that `@caskade/backup` uses. See docs/internals/client-commands.md#backups. */

type Handler = (session: Session, args: CommandArguments) => Promise<Reply>

const withFailureReply =
  (name: string, run: Handler): Handler =>
  (session, args) =>
    run(session, args).catch((error: unknown) => failureReply(session.node, name, error))

const progressKey = Buffer.from(restoreKey)
const ok: Reply = (out) => out.ok()
const copyOf = (args: CommandArguments, at: number) => Buffer.from(args.view(at))
const timeAt = (args: CommandArguments, at: number) => wholeNumber(args, at, 'a time', Number.MAX_SAFE_INTEGER)

async function dumpPage(node: Session['node'], after: Uint8Array, args: CommandArguments): Promise<DumpPage> {
  const { router } = node
  const isOrdered = args.count === 3 && args.is(2, 'ordered')
  if (args.count === 2 || isOrdered) {
    const { entries, last } = await rawPage(router, after, true, isOrdered ? 'key' : 'store')
    return { records: encodeEntries(entries), last }
  }
  const { clusterParts } = router
  if (args.count === 4 && args.is(2, 'partitions') && clusterParts !== undefined && router.route.epoch !== 0)
    return partitionsPage(clusterParts, after, partitionsIn(copyOf(args, 3), clusterParts.localMember.partitionCount))
  if (args.count === 5 && args.is(2, 'bucket') && clusterParts?.localMember.hasTopology === true) {
    const partition = wholeNumber(args, 4, 'the partition', clusterParts.localMember.partitionCount - 1)
    return bucketPage(clusterParts, after, copyOf(args, 3), [partition], true)
  }
  throw new RangeError(
    'syntax error, expected CASKADE.DUMP after-key [FRACTION | ORDERED | PARTITIONS digits | BUCKET prefix partition]. ' +
      'PARTITIONS and BUCKET need a cluster',
  )
}

/** CASKADE.DUMP after [FRACTION | ORDERED | PARTITIONS digits | BUCKET prefix partition] */
export const dump = withFailureReply('caskade.dump', async ({ node }, args) => {
  const after = copyOf(args, 1)
  if (after.length > keyBytesMax) throw new RangeError('invalid start key: pass the last key of the previous page')
  const { router } = node
  if (args.count === 3 && args.is(2, 'fraction')) {
    const fraction = await listedFraction(router.store, router.runtime, after)
    return (out) => out.bulkBytes(Buffer.from(String(fraction)))
  }
  const { records, last } = await dumpPage(node, after, args)
  return (out) => {
    out.array(2)
    out.bulkBytes(last ?? new Uint8Array())
    out.bulkBytes(records)
  }
})

/**
 * Returns whether to accept an argument of `length` bytes that exceeds the node's usual limit. Only CASKADE.LOAD from a
 * user who may run it qualifies, because a restore must accept any stored record. Records can exceed the limit: a
 * collection's B-tree page holds several values, and a program that embeds the engine may have stored larger values.
 */
export function mayLoad({ node, user, authenticated }: Session, args: CommandArguments, length: number): boolean {
  if (!authenticated || length > valueBytesMax || args.count === 0 || !args.is(0, 'caskade.load')) return false
  return !user.isRestricted || user.denial(node.commands.findText('caskade.load')!, []) === undefined
}

/** CASKADE.LOAD key value tag expires-at [key value tag expires-at ...] */
export const load = withFailureReply('caskade.load', async ({ node }, args) => {
  if (args.count % 4 !== 1)
    throw new RangeError('syntax error, CASKADE.LOAD expects key, value, tag and expires-at for each record')
  const puts: Operation[] = []
  // Copy the arguments, because the connection reuses their buffer.
  const offset = args.start(1)
  const bytes = Buffer.from(args.bytes.subarray(offset, args.end(args.count - 1)))
  const partAt = (at: number) => bytes.subarray(args.start(at) - offset, args.end(at) - offset)
  for (let at = 1; at < args.count; at += 4) {
    const tag = wholeNumber(args, at + 2, 'the tag', valueTag.derived - 1)
    puts.push(putOf(partAt(at), partAt(at + 1), tag, storedExpiryOf(node.time.offsetMs, timeAt(args, at + 3))))
  }
  if (puts[0]?.key.equals(progressKey)) await syncLoaded(node)
  const written = loadRecords(node.router, puts)
  // A restore repeats a slow request, and the first must not arrive after the database has opened.
  node.gate.track(written)
  await written
  return ok
})

/** CASKADE.BACKUP SETTINGS [NESTED | MOVES] | USERS | BUCKET prefix json | REPORT restorable-at proven-at [json] */
export const backup = withFailureReply('caskade.backup', async ({ node, user, link }, args) => {
  const is = (word: string, count: number) => args.is(1, word) && args.count === count
  const knowsMoves = is('settings', 3) && args.is(2, 'moves')
  const knowsNesting = knowsMoves || (is('settings', 3) && args.is(2, 'nested'))
  if (is('settings', 2) || knowsNesting) {
    const buckets = bucketSettingsOf(node.router)
    // The backups of earlier releases would skip the strong keys inside a multi-master bucket.
    if (!knowsNesting && hasEnclosingBucket(buckets))
      throw new RequestError(
        'CASKADE_UPGRADE_NEEDED',
        'this cluster has a multi-master default bucket or nested buckets, which your backup tool does not ' +
          'support: use a release after 0.4.0',
      )
    const moves = movesOf(node.router)
    // They would also restore a key that has moved from both of its stores.
    if (!knowsMoves && moves !== undefined)
      throw new RequestError(
        'CASKADE_UPGRADE_NEEDED',
        'keys of this cluster have moved between buckets, which your backup tool does not support: use a release after 0.6.0',
      )
    const { catalog } = node.router.env
    const isCluster = node.router.route.epoch !== 0
    const { steps } = node.store.clock
    const logins = loginsOf(catalog, node.users.hasPassword)
    const text = JSON.stringify({
      catalog: catalog && { ...withoutUsers(catalog), logins },
      buckets,
      moves,
      isCluster,
      ...(steps.length > 0 && { clockSteps: steps }),
    })
    return (out) => out.bulkBytes(Buffer.from(text))
  }
  if (is('users', 2)) {
    const text = JSON.stringify(node.router.env.catalog?.users ?? [])
    return (out) => out.bulkBytes(Buffer.from(text))
  }
  if (is('bucket', 4)) {
    node.users.log.action(user.name, 'caskade.backup bucket', link.address)
    await putBucket(node.router, checkPrefix(copyOf(args, 2)), copyOf(args, 3).toString())
  } else if (is('report', 4) || is('report', 5)) {
    const health = args.count === 4 ? {} : tryParseJson(copyOf(args, 4).toString())
    if (typeof health !== 'object') throw new RangeError('the last argument of REPORT must be a JSON object')
    await node.backups.target.report({ ...health, restorableAt: timeAt(args, 2), provenAt: timeAt(args, 3) })
  } else
    throw new RangeError(
      'syntax error, expected CASKADE.BACKUP SETTINGS [NESTED | MOVES] | USERS | BUCKET <prefix> <json> | REPORT ' +
        '<restorable-at> <proven-at> [<json>]',
    )
  return ok
})

export function tryParseJson(json: string): unknown {
  try {
    return JSON.parse(json)
  } catch {
    return undefined
  }
}

async function putBucket({ clusterParts, buckets }: Router, prefix: string, json: string): Promise<void> {
  if (clusterParts === undefined)
    throw new RangeError(
      'buckets need cluster support, which this node lacks: ' +
        'start it with --store lsm and a --peer-port that is not in use',
    )
  const settings = tryParseJson(json)
  const { Check } = await loadSchemaChecks()
  // A limit needs more permissions, and comes with the end of a restore.
  if (!Check(BucketSettings, settings) || settings.maxBytes !== undefined)
    throw new RangeError('the <json> of CASKADE.BACKUP BUCKET does not contain valid bucket settings')
  await buckets.put(prefix, restorableSettings(settings, clusterParts.localMember.node.settings.replicas))
}
