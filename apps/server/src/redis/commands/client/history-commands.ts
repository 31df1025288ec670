import { cursorOf, databaseCount, encodeHistoryPage, type HistoryPage, type HistoryRequest } from '@caskade/engine'
import { allByClock } from '../../../keyspace/clock-times.js'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import type { Reply } from '../../command.js'
import type { Session } from '../../sessions/session.js'
import { DeferredReads, type SizedReply } from './deferred-reads.js'
import { failureReply } from './failure-reply.js'
import { wholeNumber } from './record-arguments.js'

/** Interval at which a read that waits for new changes checks whether its connection has closed. */
const checkEveryMs = 1000

/** Calls `router.history.read`, but stops waiting when the connection or the server closes. */
export async function readHistory(session: Session, { waitMs = 0, ...request }: HistoryRequest): Promise<HistoryPage> {
  const deadlineMs = session.node.monotonic() + waitMs
  for (let remainingMs = waitMs; ;) {
    const page = await session.node.router.history.read({ ...request, waitMs: Math.min(remainingMs, checkEveryMs) })
    remainingMs = Math.ceil(deadlineMs - session.node.monotonic())
    const isDone = remainingMs <= 0 || session.closed || session.link.isClosing === true
    // Without a database, a backup reads the records as they are stored.
    const steps = request.database === undefined ? [] : session.node.store.clock.steps
    if (page.changes.length > 0 || !page.isNewest || request.since === undefined || isDone)
      return { ...page, changes: allByClock(steps, page.changes) }
    if (page.end.time <= page.latest) request.since = cursorOf(page.id, page.end)
  }
}

const optional = (args: CommandArguments, at: number, name: string, max = Number.MAX_SAFE_INTEGER) =>
  args.start(at) === args.end(at) ? undefined : wholeNumber(args, at, name, max)

const failure = (session: Session, error: unknown): Reply => failureReply(session.node, 'caskade.history', error)

/**
 * CASKADE.HISTORY STATUS [prefix] | ON keep-ms bytes-max | OFF | READ since prefix database limit wait-ms
 * [MULTIMASTER | AUTO] [DEFER] | READ DEFERRED
 */
export const history = (session: Session, args: CommandArguments): Promise<Reply> =>
  runHistory(session, args).catch((error: unknown) => failure(session, error))

/** `multiMaster` is `undefined` for AUTO. */
async function readPage(session: Session, args: CommandArguments, multiMaster?: boolean): Promise<SizedReply> {
  const prefix = Uint8Array.from(args.view(3))
  const page = await readHistory(session, {
    since: args.text(2) || undefined,
    prefix,
    database: optional(args, 4, 'the database', databaseCount - 1),
    limit: optional(args, 5, 'the limit', 10_000) || undefined,
    waitMs: optional(args, 6, 'the wait'),
    multiMaster,
  })
  const encoded = encodeHistoryPage(page)
  if (multiMaster !== undefined) return { reply: (out) => out.bulkBytes(encoded), bytes: encoded.length }
  const reply: Reply = (out) => {
    out.array(2)
    out.bulkBytes(encoded)
    out.integer(page.hasMultiMaster ? 1 : 0)
  }
  return { reply, bytes: encoded.length }
}

async function runHistory(session: Session, args: CommandArguments): Promise<Reply> {
  const { history } = session.node.router
  const is = (word: string, count: number) => args.is(1, word) && args.count === count
  if (is('read', 3) && args.is(2, 'deferred')) return DeferredReads.of(session).take()
  const deferArguments = Number(args.count > 7 && args.is(args.count - 1, 'defer'))
  const hasMode = (mode: string) => is('read', 8 + deferArguments) && args.is(7, mode)
  if (is('read', 7 + deferArguments) || hasMode('multimaster') || hasMode('auto')) {
    const read = readPage(session, args, hasMode('auto') ? undefined : hasMode('multimaster'))
    if (deferArguments === 0) return (await read).reply
    const settled = read.catch((error: unknown) => ({ reply: failure(session, error), bytes: 0 }))
    const id = DeferredReads.of(session).add(settled, Uint8Array.from(args.view(3)), args.length(2))
    return (out) => out.integer(id)
  }
  if (is('status', 2) || is('status', 3)) {
    const status = JSON.stringify(await history.status(args.count === 3 ? Uint8Array.from(args.view(2)) : undefined))
    return (out) => out.bulkText(status)
  }
  if (is('off', 2)) await history.set(false)
  else if (is('on', 2)) await history.set({})
  else if (is('on', 4))
    await history.set({ keepMs: optional(args, 2, 'keepMs'), bytesMax: optional(args, 3, 'bytesMax') })
  else
    throw new RangeError(
      'syntax error, expected CASKADE.HISTORY STATUS [<prefix>] | ON [<keep-ms> <bytes-max>] | OFF | READ <since> ' +
        '<prefix> <database> <limit> <wait-ms> [MULTIMASTER | AUTO] [DEFER] | READ DEFERRED',
    )
  return (out) => out.ok()
}
