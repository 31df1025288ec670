import { bucketLabel, type MultiMasterBucket, strongBucketAdvice } from '../../../keyspace/bucket-table.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import type { Reply } from '../../command.js'
import { syntaxError } from '../../command-replies.js'
import { latin1Of } from '../../error-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'
import { ChangeCollector } from './change-collector.js'
import { checkDatabase, wholeNumber } from './record-arguments.js'
import { writeRecord } from './record-commands.js'

const collectors = new WeakMap<Session, ChangeCollector>()

const needsSinceMessage = (bucket: MultiMasterBucket, hasStrongKeys: boolean): string =>
  `watch without since cannot report the keys of the multi-master ${bucketLabel(bucket)}: turn the history on and ` +
  `pass since, ${hasStrongKeys ? 'pass multiMaster: false for only the strong keys, ' : ''}or ${strongBucketAdvice}`

/**
 * Runs `CASKADE.WATCH prefix epoch id [AUTO | OFF]`, which starts or stops buffering the changes under a key prefix for
 * this connection.
 */
export function watch(session: Session, args: CommandArguments, out: ReplyWriter): void {
  checkDatabase(session.database)
  const { router } = session.node
  const prefix = Uint8Array.from(args.view(1))
  const id = wholeNumber(args, 3, 'the id of a watcher', Number.MAX_SAFE_INTEGER)
  if (id === 0) throw new RangeError('the id of a watcher must be at least 1')
  const isAuto = args.count === 5 && args.is(4, 'auto')
  const bucket = router.history.includedBucket(prefix, isAuto ? undefined : false)
  const collector = collectors.get(session)
  if (args.count === 5 && args.is(4, 'off')) {
    collector?.remove(id)
    out.ok()
  } else if (args.count > 4 && !isAuto) out.error(syntaxError)
  else if (bucket !== undefined) {
    const hasStrongKeys = router.history.includedBucket(prefix, false) === undefined
    out.error(`WRONGBUCKET ${latin1Of(needsSinceMessage(bucket, hasStrongKeys))}`)
  } else if (collector?.has(id))
    out.error('ERR CASKADE.WATCH must not be sent twice on one connection, except with different ids')
  // The client must know this node's topology epoch. Otherwise two nodes, or none, might report a partition's changes.
  else if (Number(args.text(2)) === router.route.epoch && collectorOf(session).add(id, prefix, isAuto)) out.ok()
  else out.error('TRYAGAIN The topology is changing.')
}

function collectorOf(session: Session): ChangeCollector {
  if (!collectors.has(session)) collectors.set(session, new ChangeCollector(session))
  return collectors.get(session)!
}

/** Runs CASKADE.CHANGES, which drains the changes buffered since CASKADE.WATCH, and waits briefly if there are none. */
export async function changes(session: Session): Promise<Reply> {
  const collector = collectors.get(session)
  if (collector === undefined) throw new RangeError('send CASKADE.WATCH first')
  const { changes, ended } = await collector.take()
  const { endReason } = collector
  if (changes.length === 0 && endReason !== undefined) return (out) => out.error(`ERR CASKADE_TOO_OLD ${endReason}`)
  return (out) => {
    out.array(changes.length + ended.length)
    for (const { change, ids } of changes) {
      out.array(change.type === 'deleteRange' ? 5 : 4)
      out.simple(change.type)
      out.bulkBytes(change.type === 'deleteRange' ? change.range.gte! : change.key)
      if (change.type === 'put') writeRecord(out, change, session.node.time.offsetMs)
      else out.integer(change.version)
      if (change.type === 'deleteRange') out.bulkBytes(change.range.lt ?? new Uint8Array())
      out.array(ids.length)
      for (const id of ids) out.integer(id)
    }
    for (const [id, reason] of ended) {
      out.array(3)
      out.simple('end')
      out.integer(id)
      out.bulkText(reason)
    }
  }
}
