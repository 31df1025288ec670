import { bucketLabel, type MultiMasterBucket, strongBucketAdvice } from '../../../keyspace/bucket-table.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { type AclCheck, keysUnder } from '../../acl-checks.js'
import type { Reply } from '../../command.js'
import { syntaxError } from '../../command-replies.js'
import { latin1Of } from '../../error-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'
import { ChangeCollector } from './change-collector.js'
import { checkDatabase } from './record-arguments.js'
import { writeRecord } from './record-commands.js'

const collectors = new WeakMap<Session, ChangeCollector>()

const needsSinceMessage = (bucket: MultiMasterBucket, hasStrongKeys: boolean): string =>
  `watch without since cannot report the keys of the multi-master ${bucketLabel(bucket)}: turn the history on and ` +
  `pass since, ${hasStrongKeys ? 'pass multiMaster: false for only the strong keys, ' : ''}or ${strongBucketAdvice}`

/** Runs `CASKADE.WATCH prefix epoch [AUTO]`, which starts buffering the changes under a key prefix for this connection. */
export function watch(session: Session, args: CommandArguments, out: ReplyWriter): void {
  checkDatabase(session.database)
  const { router } = session.node
  const { epoch } = router.route
  const prefix = Uint8Array.from(args.view(1))
  const isAuto = args.count === 4 && args.is(3, 'auto')
  const bucket = router.history.enclosingBucket(prefix, isAuto ? undefined : false)
  if (args.count > 3 && !isAuto) out.error(syntaxError)
  else if (bucket !== undefined) {
    const hasStrongKeys = router.history.enclosingBucket(prefix, false) === undefined
    out.error(`WRONGBUCKET ${latin1Of(needsSinceMessage(bucket, hasStrongKeys))}`)
  } else if (collectors.has(session)) out.error('ERR CASKADE.WATCH must not be sent twice on one connection')
  // The client must know this node's topology epoch. Otherwise two nodes, or none, might report a partition's changes.
  else if (Number(args.text(2)) !== epoch) out.error('TRYAGAIN The topology is changing.')
  else {
    collectors.set(session, new ChangeCollector(session, prefix, isAuto))
    out.ok()
  }
}

export function watchedKeys(_: CommandArguments, session: Session): AclCheck[] {
  const collector = collectors.get(session)
  return collector === undefined ? [] : [keysUnder(collector.prefix)]
}

/** Runs CASKADE.CHANGES, which drains the changes buffered since CASKADE.WATCH, and waits briefly if there are none. */
export async function changes(session: Session): Promise<Reply> {
  const collector = collectors.get(session)
  if (collector === undefined) throw new RangeError('send CASKADE.WATCH first')
  const collected = await collector.take()
  const { endReason } = collector
  if (collected.length === 0 && endReason !== undefined) return (out) => out.error(`ERR CASKADE_TOO_OLD ${endReason}`)
  const omitted = collector.takeOmittedBuckets()
  return (out) => {
    out.array(omitted.length + collected.length)
    for (const { bytes } of omitted) {
      out.array(2)
      out.simple('omitted')
      out.bulkBytes(bytes)
    }
    for (const change of collected) {
      out.array(change.type === 'deleteRange' ? 4 : 3)
      out.simple(change.type)
      out.bulkBytes(change.type === 'deleteRange' ? change.range.gte! : change.key)
      if (change.type === 'put') writeRecord(out, change)
      else out.integer(change.version)
      if (change.type === 'deleteRange') out.bulkBytes(change.range.lt ?? new Uint8Array())
    }
  }
}
