import {
  collectionTypeOf,
  comparePositions,
  cursorOf,
  databaseOfKey,
  endOfTime,
  type HistoryChange,
  type HistoryPage,
  type HistoryRequest,
  keptBuffer,
  type MultiMasterState,
  positionOfStreamId,
} from '@caskade/engine'
import { bytesOfChange, cursorAfter, idInStoreTime, isCursorOf, isEndOfTime } from '@caskade/engine/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { storedKey, withoutDatabasePrefix } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import { contextText } from '../../routing/multi-master/context-text.js'
import { responseBytesMax } from '../../routing/request/response-limits.js'
import { type AclCheck, keysUnder, readsAllKeys } from '../acl-checks.js'
import type { Reply } from '../command.js'
import { readInteger } from '../integer-text.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import { failureReply } from './client/failure-reply.js'
import { readHistory } from './client/history-commands.js'
import { indexesFrom } from './collections/arguments.js'
import type { Variant } from './command-spec.js'

const streamName = '__changes__:'
/** Another name for the same streams. */
const wideStreamName = '__all_changes__:'
const limitMax = 10_000
const streamsMax = 100
const sequenceMax = 2n ** 64n - 1n
/** Approximate size of a stream entry, excluding its key and value. */
const entryBytes = 200
const typeNames = { put: 'put', delete: 'del', deleteRange: 'clear', reset: 'reset' } as const

/**
 * Builds the request that reads the change stream named in argument `at`. The name `__changes__:PREFIX` selects the
 * changes to keys with that prefix in the session's database.
 */
function selectionOf({ database }: Session, args: CommandArguments, at: number): HistoryRequest {
  const name = streamNameAt(args, at)
  if (name === undefined)
    throw new RangeError(`one XREAD must not mix ordinary stream keys with change streams (${streamName}PREFIX)`)
  const prefix = keptBuffer(storedKey(database, args.view(at), name.length))
  return { database, prefix }
}

function integerAt(args: CommandArguments, at: number): number {
  const value = at < args.count ? readInteger(args.bytes, args.start(at), args.end(at)) : Number.NaN
  if (Number.isNaN(value)) throw new RangeError('value is not an integer or out of range')
  return value
}

/**
 * Returns the cursor before the oldest retained change. Returns `undefined` if the change history is off, in which case
 * the caller's `readHistory` call reports the error.
 */
function oldestCursor({ node }: Session): string | undefined {
  const { catalog } = node.router.env
  return catalog?.history && cursorAfter(catalog, catalog.history.since)
}

const endOf = ({ id, end }: HistoryPage) => cursorOf(id, end)

/** XREAD [COUNT count] [BLOCK milliseconds] STREAMS stream… id… */
async function xread(session: Session, args: CommandArguments): Promise<Reply> {
  let [at, limit, waitMs] = [1, limitMax, 0]
  for (; at < args.count && !args.is(at, 'streams'); at += 2) {
    if (!args.is(at, 'count') && !args.is(at, 'block')) throw new RangeError('syntax error')
    const value = integerAt(args, at + 1)
    if (args.is(at, 'count')) limit = value > 0 ? Math.min(value, limitMax) : limitMax
    else if (value < 0) throw new RangeError('timeout is negative')
    else waitMs = value || Number.POSITIVE_INFINITY
  }
  const count = (args.count - at - 1) / 2
  if (!Number.isInteger(count) || count < 1)
    throw new RangeError("Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified.")
  if (count > streamsMax) throw new RangeError(`XREAD must have at most ${streamsMax} streams`)
  const selections = Array.from({ length: count }, (_, i) => selectionOf(session, args, at + 1 + i))
  const controller = new AbortController()
  const deadlineMs = session.node.monotonic() + waitMs
  const found: [name: Uint8Array, page: HistoryPage][] = []
  const follow = async (selection: HistoryRequest, i: number) => {
    const id = args.text(at + 1 + count + i)
    let since = id === '$' ? await latestCursor(session, selection) : /^0(-0)?$/.test(id) ? oldestCursor(session) : id
    for (;;) {
      const remainingMs = waitMs === 0 ? 0 : Math.max(1, deadlineMs - session.node.monotonic())
      const page = await readHistory(session, {
        ...selection,
        since,
        limit,
        waitMs: remainingMs,
        signal: controller.signal,
      })
      if (page.changes.length > 0) found[i] = [args.view(at + 1 + i), page]
      if (page.changes.length > 0 || page.isNewest || session.closed) break
      since = endOf(page)
    }
    if (waitMs > 0) controller.abort()
  }
  const ignoreAbort = (error: unknown) => {
    if (error !== controller.signal.reason) throw error
  }
  await Promise.all(selections.map((each, i) => follow(each, i).catch(ignoreAbort))).finally(() => controller.abort())
  const streams = found.flat(0)
  return (out) => {
    if (streams.length === 0) return out.nullArray()
    if (out.protocol === 3) out.map(streams.length)
    else out.array(streams.length)
    for (const [name, { id, changes }] of streams) {
      if (out.protocol === 2) out.array(2)
      out.bulkBytes(name)
      writeEntries(out, session.database, id, changes)
    }
  }
}

/** Returns the cursor after the latest commit. */
async function latestCursor(session: Session, selection: HistoryRequest): Promise<string> {
  const { id, end, latest } = await readHistory(session, selection)
  return cursorOf(id, end.time >= latest ? end : endOfTime(latest))
}

/**
 * Converts an XRANGE bound to a full stream id (`ms-sequence`). A start bound becomes exclusive, so the range begins
 * after the returned id. An end bound becomes inclusive.
 */
function boundOf(text: string, isStart: boolean): string {
  const [, open, ms, given] = /^(\(?)(\d{1,20})(?:-(\d{1,20}))?$/.exec(text) ?? []
  if (ms === undefined) throw new RangeError('Invalid stream ID specified as stream command argument')
  const sequence = given === undefined ? (isStart ? 0n : sequenceMax) : BigInt(given)
  return `${ms}-${sequence > 0n && isStart === (open === '') ? sequence - 1n : sequence}`
}

/** XRANGE stream start end [COUNT count] */
async function xrange(session: Session, args: CommandArguments): Promise<Reply> {
  if (args.count !== 4 && (args.count !== 6 || !args.is(4, 'count'))) throw new RangeError('syntax error')
  const count = args.count === 4 ? Number.POSITIVE_INFINITY : integerAt(args, 5)
  const selection = selectionOf(session, args, 1)
  const [start, end] = [args.text(2), args.text(3)]
  const { id, latest } = await readHistory(session, selection)
  const positionOf = (text: string, isStart: boolean) => {
    const steps = isCursorOf(id, text.replace('(', '')) ? [] : session.node.store.clock.steps
    return positionOfStreamId(id, boundOf(idInStoreTime(steps, text), isStart))!
  }
  const last = end === '+' ? endOfTime(latest) : positionOf(end, false)
  const after = /^(-|0|0-0)$/.test(start) ? undefined : positionOf(start, true)
  // The start id may be a cursor, which is a stream id with check digits that identify this database's change history.
  // Resume from a cursor directly, so that the read can detect one from a diverged copy of the history. For any other
  // id, read from the start of the id's millisecond, and skip the changes before the id.
  const from = start.replace('(', '')
  const isCursor = isCursorOf(id, from)
  let since = after === undefined ? oldestCursor(session) : isCursor ? cursorOf(id, after) : from.split('-')[0]
  const changes: HistoryChange[] = []
  for (let bytes = 0; changes.length < count && !session.closed;) {
    const page = await readHistory(session, { ...selection, since, limit: Math.min(count - changes.length, limitMax) })
    for (const change of page.changes) {
      const isOtherLineage = isEndOfTime(change)
      if (comparePositions(change, last) > 0 && !isOtherLineage) break
      if (after !== undefined && !isCursor && comparePositions(change, after) <= 0) continue
      changes.push(change)
      bytes += entryBytes + bytesOfChange(change)
    }
    if (page.isNewest || comparePositions(page.end, last) >= 0) break
    if (bytes > responseBytesMax)
      throw new RequestError('CASKADE_TOO_LARGE', `the reply would exceed ${responseBytesMax} bytes: use COUNT`)
    since = endOf(page)
  }
  return (out) => writeEntries(out, session.database, id, changes)
}

function writeEntries(out: ReplyWriter, database: number, id: string, changes: readonly HistoryChange[]): void {
  const bound = (key: Uint8Array) =>
    database === 0 || databaseOfKey(key) === database ? withoutDatabasePrefix(database, key) : ''
  out.array(changes.length)
  for (const change of changes) {
    const { type, key, value, version, expiresAt, last } = change
    const fields: (string | Uint8Array)[] = ['type', typeNames[type]]
    if (type === 'deleteRange') fields.push('gte', bound(key), 'lt', bound(value))
    else if (type !== 'reset') fields.push('key', withoutDatabasePrefix(database, key))
    const collection = collectionTypeOf(change.tag)
    if (type === 'put') fields.push(collection === undefined ? 'value' : 'collection', collection ?? value)
    if (type !== 'reset') fields.push('version', `${version}`)
    if (expiresAt !== 0) fields.push('expiresAt', `${expiresAt}`)
    if (change.multiMaster !== undefined && type !== 'reset') fields.push(...stateFields(change.multiMaster))
    fields.push('last', last ? '1' : '0')
    out.array(2)
    out.bulkText(cursorOf(id, change))
    out.array(fields.length)
    for (const field of fields)
      if (typeof field === 'string') out.bulkText(field)
      else out.bulkBytes(field)
  }
}

/** Returns the further fields of a multi-master key. Their names are unique, because clients turn them into a map. */
function stateFields({ context, siblings }: MultiMasterState): (string | Uint8Array)[] {
  const fields: (string | Uint8Array)[] = ['context', contextText(context)]
  if (siblings.length < 2) return fields
  fields.push('siblings', `${siblings.length}`)
  for (const [index, { value, expiresAt }] of siblings.entries()) {
    fields.push(`value:${index}`, value)
    if (expiresAt !== 0) fields.push(`expiresAt:${index}`, `${expiresAt}`)
  }
  return fields
}

/**
 * Returns an ACL check for each argument that names a change stream, in any position. If there are more such arguments
 * than a valid command can have, requires read access to all keys instead.
 */
function streamAclChecks(args: CommandArguments): AclCheck[] {
  const aclChecks: AclCheck[] = []
  for (let at = 1; at < args.count; at++) {
    const name = streamNameAt(args, at)
    if (name !== undefined && aclChecks.push(keysUnder(args.view(at).subarray(name.length))) > 2 * streamsMax)
      return readsAllKeys()
  }
  return aclChecks
}

const variant = (run: typeof xread, applies: Variant['applies']): Variant => ({
  applies,
  flags: 'readonly noscript no_multi skip_slowlog',
  actsAs: ['caskade.history|read', 'get'],
  aclChecks: streamAclChecks,
  runAsync: (session, args) =>
    run(session, args).catch((error: unknown) => failureReply(session.node, run.name, error)),
})

/** Returns the part of a change stream's name before the prefix, or `undefined` if the argument names a key. */
function streamNameAt(args: CommandArguments, at: number): string | undefined {
  if (at >= args.count || args.bytes[args.start(at)] !== 0x5f) return undefined
  const text = args.text(at)
  return [streamName, wideStreamName].find((name) => text.startsWith(name))
}

const isChangeStream = (args: CommandArguments, at: number) => streamNameAt(args, at) !== undefined

/** The variants of XREAD and XRANGE that read change streams, whose names are not keys. */
export const changeStreamVariants: Readonly<Record<string, Variant>> = {
  xread: {
    ...variant(xread, (args) => indexesFrom(1, args.count - 1).some((at) => isChangeStream(args, at))),
    pollsChanges: true,
  },
  xrange: variant(xrange, (args) => isChangeStream(args, 1)),
}
