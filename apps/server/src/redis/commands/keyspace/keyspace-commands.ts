import type { CommandStore } from '@caskade/cluster'
import { type BorrowedRecord, collectionTypeOf, type Entry } from '@caskade/engine'
import { inTurns, listing, Pause, prepareStepWork, runToCompletion, type Steps } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { databaseOf, inDatabase } from '../../../keyspace/key-view.js'
import { keysOf, withoutDatabasePrefix } from '../../../keyspace/keys.js'
import type { RequestError } from '../../../keyspace/request-error.js'
import type { EntryPage } from '../../../routing/multi-master/bucket-listing.js'
import { keysMatching, readsAllKeys } from '../../acl-checks.js'
import { limitReply } from '../../caskade-limits.js'
import type { KeyCommandSpec, Reply } from '../../command.js'
import type { CommandContext, KeylessContext } from '../../command-context.js'
import { helpReply, integerArgument, lookup, syntaxError } from '../../command-replies.js'
import { Glob, literalStart } from '../../glob.js'
import { readInteger } from '../../integer-text.js'
import { typeOfTag } from '../../record-type.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'
import { CollectionCall } from '../collections/collection-call.js'
import type { CommandSpec } from '../command-spec.js'
import { databaseArgument, namedDatabase } from './database-argument.js'
import { countNow, dbsize, dbsizeInCluster } from './key-count.js'
import { narrowedBy } from './key-filter.js'
import { findKeys, findKeysNow, inSteps } from './key-search.js'
import { randomKey } from './random-key.js'
import { localPosition, nextCursor, positionInCluster, sendCursorToLeader } from './scan-positions.js'

const sameKey = 'ERR source and destination objects are the same'
const unknownCursor = 'ERR invalid cursor: it has expired, or its node has stopped. Start again from 0'
/** Time limit of one SCAN call, after which it may return fewer than COUNT keys. */
const scanMs = 5
/**
 * Minimum work, in equivalents of small record reads, that one SCAN call may spend on preparation such as sorting the
 * memtable, even if it exceeds `scanMs`. Sorting a few thousand recent writes thus never causes an empty reply.
 */
const scanWorkMin = 4 * prepareStepWork
/**
 * Maximum work of one SCAN call, even if it has time left. One unit is about the cost of reading a small record, as
 * reported in `Pause.work`.
 */
const scanWorkMax = 32 * prepareStepWork
/** Longest string that Redis reports as `embstr`. Longer ones are `raw`. */
const embeddedBytesMax = 44
/** The encodings that Redis reports for large collections. */
const encodings: Record<string, string> = {
  hash: 'hashtable',
  list: 'quicklist',
  set: 'hashtable',
  zset: 'skiplist',
  stream: 'stream',
}
/** Redis shares the objects of integers below this bound, and reports INT_MAX references for them. */
const sharedIntegers = 10_000
const sharedReferences = 2_147_483_647
/** Maximum number of keys that one SCAN call returns in a cluster. */
const scannedMax = 10_000
/** Number of consecutive keys among which RANDOMKEY chooses in a cluster. */
const randomChoices = 64
/** Estimated size of a record, excluding its key and value. */
const recordOverheadBytes = 48
/** Number of leaf pages that MEMORY USAGE reads in each of a collection's B-trees, unless SAMPLES asks for more. */
const sampledLeaves = 64

function del(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const { store } = context
  const remove = () => {
    let removed = 0
    for (let i = 1; i < args.count; i++) {
      const record = store.borrow(args.bytes, args.start(i), args.end(i))
      if (record === undefined) continue
      if (collectionTypeOf(record.tag) !== undefined)
        new CollectionCall(context, args, out).runAtomically((call) => deleteCollection(call, i, record))
      else store.deleteFrom(args.bytes, args.start(i), args.end(i))
      removed++
    }
    return removed
  }
  out.integer(args.count === 2 ? remove() : store.atomic(remove))
}

function deleteCollection(call: CollectionCall, index: number, head: BorrowedRecord): void {
  call.dropPages(call.args.view(index), head)
  call.heads.deleteSync(call.args.view(index))
}

/** Copies a record and its expiry to another key or database. With `isMoved`, also deletes the source key. */
function transfer(source: CollectionCall, entry: Entry, target: CommandStore, key: Uint8Array, isMoved: boolean): void {
  const { context, args, out, heads } = source
  const { value, expiresAt, tag } = entry
  const type = collectionTypeOf(tag)
  source.runAtomically(() => {
    if (type === undefined) target.putSync(key, value, { expiresAt, tag, writtenAt: context.now })
    else {
      const collection = source.open(1, type)
      const hasMovedPages = collection.writeTo(new CollectionCall(context, args, out, target), key, isMoved)
      if (isMoved && !hasMovedPages && !collection.deletePages()) context.collections.reportGarbage()
    }
    if (isMoved) heads.deleteSync(entry.key)
  })
}

function countExisting(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  let found = 0
  for (let i = 1; i < args.count; i++) if (lookup(context, args, i) !== undefined) found++
  out.integer(found)
}

function type(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const record = lookup(context, args, 1)
  out.simple(record === undefined ? 'none' : typeOfTag(record.tag))
}

/** Compiles a pattern argument. Returns `undefined` after writing an error reply. */
function globArgument(args: CommandArguments, index: number, out: ReplyWriter): Glob | undefined {
  const glob = Glob.compile(args.view(index))
  if (glob instanceof Glob) return glob
  limitReply(out, `ERR ${glob.reason}`)
  return undefined
}

function keysNow(session: KeylessContext, args: CommandArguments, out: ReplyWriter): void {
  const glob = globArgument(args, 1, out)
  if (glob === undefined) return
  const keys = findKeysNow(session, (key) => glob.matches(key), literalStart(args.view(1)).start)
  out.array(keys.length)
  for (const key of keys) out.bulkBytes(key)
}

function keysAsync(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const glob = globArgument(args, 1, out)
  if (glob === undefined) return undefined
  return findKeys(session, {
    partitions: session.listedPartitions(),
    pattern: args.view(1),
    matches: (key) => glob.matches(key),
  })
}

interface ScanOptions {
  count: number
  glob: Glob | undefined
  pattern?: Uint8Array
  type: string | undefined
}

function scanOptions(args: CommandArguments, out: ReplyWriter): ScanOptions | undefined {
  const options: ScanOptions = { count: 10, glob: undefined, type: undefined }
  for (let i = 2; i < args.count; i += 2) {
    if (i + 1 >= args.count) {
      out.error(syntaxError)
      return undefined
    }
    if (args.is(i, 'count')) {
      options.count = integerArgument(args, i + 1, out)
      if (Number.isNaN(options.count)) return undefined
      if (options.count < 1) {
        out.error(syntaxError)
        return undefined
      }
    } else if (args.is(i, 'match')) {
      options.glob = globArgument(args, i + 1, out)
      if (options.glob === undefined) return undefined
      options.pattern = args.view(i + 1)
    } else if (args.is(i, 'type')) {
      options.type = args.text(i + 1).toLowerCase()
    } else {
      out.error(syntaxError)
      return undefined
    }
  }
  return options
}

/** Returns SCAN's pattern. If MATCH is repeated, the last one applies. */
function scanPattern(args: CommandArguments): Uint8Array {
  let pattern: Uint8Array = new Uint8Array()
  for (let i = 2; i + 1 < args.count; i += 2) if (args.is(i, 'match')) pattern = args.view(i + 1)
  return pattern
}

const coveredByPattern =
  'the [user](acl.md#permissions-for-key-ranges) needs read access to all keys that share the ' +
  'literal prefix of the pattern'

/** Parses SCAN's cursor and options. Returns `undefined` after writing an error reply. */
function parseScanArgs(args: CommandArguments, out: ReplyWriter): (ScanOptions & { cursor: string }) | undefined {
  // As in Redis, an empty cursor is 0.
  const cursorText = args.text(1) || '0'
  if (!/^[+-]?[0-9]+$/.test(cursorText) || BigInt(cursorText) >= 2n ** 64n) {
    out.error('ERR invalid cursor')
    return undefined
  }
  const options = scanOptions(args, out)
  return options && { ...options, cursor: BigInt(cursorText).toString() }
}

function scanReply(
  { database }: KeylessContext,
  { glob, type }: ScanOptions,
  entries: readonly Entry[],
  cursor: string,
  out: ReplyWriter,
): void {
  const found = entries
    .filter(({ tag }) => type === undefined || type === typeOfTag(tag))
    .map(({ key }) => withoutDatabasePrefix(database, key))
    .filter((key) => glob?.matches(key) !== false)
  out.array(2)
  out.bulkText(cursor)
  out.array(found.length)
  for (const key of found) out.bulkBytes(key)
}

/**
 * Returns the next COUNT keys after the cursor, in store order. A key that exists throughout the iteration is returned
 * exactly once, unless the cursor is lost. Keys that are written or deleted meanwhile may be missing.
 */
function scan(session: KeylessContext, args: CommandArguments, out: ReplyWriter): void {
  const { node, database } = session
  const start = parseScanArgs(args, out)
  if (start === undefined) return
  const position = localPosition(session, start.cursor)
  if (position === undefined) return void out.error(unknownCursor)
  const { store, monotonic } = node
  const { count } = start
  const { after } = position
  const entries: Entry[] = []
  let work = 0
  let last: Uint8Array | undefined
  const deadline = monotonic() + scanMs
  const prefix = store.capabilities.ordered ? narrowedBy(database, start.pattern).prefix : undefined
  for (const step of listing(store, { ...keysOf(database), prefix, ...(after.length > 0 && { after }) })) {
    if (step instanceof Pause) {
      work += step.work
      const isLate = (work >= scanWorkMin || step.work < prepareStepWork) && monotonic() > deadline
      if (entries.length >= count || isLate || work >= scanWorkMax) last = step.after ?? after
    } else if (entries.length >= count) last = entries.at(-1)!.key
    else entries.push(step)
    if (last !== undefined) break
  }
  scanReply(session, start, entries, nextCursor(session, position, last), out)
}

/** Runs SCAN across the partitions of a cluster. */
function scanInCluster(session: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const start = parseScanArgs(args, out)
  return start && scanPartitions(session, start)
}

async function scanPartitions(session: Session, start: ScanOptions & { cursor: string }): Promise<Reply> {
  const { node, database } = session
  const narrowed = narrowedBy(database, start.pattern, start.type)
  const position = await positionInCluster(session, start.cursor)
  if (position === undefined) return (out) => out.error(unknownCursor)
  const limit = Math.min(start.count, scannedMax)
  const range = { database, limit, partitions: position.partitions, ...narrowed }
  const {
    entries,
    last,
    order = 'key',
  } = await node.router
    .list({ ...range, after: position.after, order: position.order })
    .catch((error: RequestError) => {
      // A key move has upset the order of the stores. SCAN may return a key twice, so it starts again in key order.
      if (error.code !== 'CASKADE_BAD_CURSOR') throw error
      return node.router.list({ ...range, order: 'key' })
    })
  const cursor = nextCursor(session, { ...position, order }, last)
  await sendCursorToLeader(node, cursor)
  return (out) => scanReply(session, start, entries, cursor, out)
}

function* randomkey({ node, database }: KeylessContext): Steps<Reply> {
  const key = yield* randomKey(node.store, database, node.random)
  return (out) => (key === undefined ? out.null() : out.bulkBytes(withoutDatabasePrefix(database, key)))
}

/**
 * Runs RANDOMKEY in a cluster. This node may hold only some partitions, so it picks a random local key or a random
 * position in a multi-master bucket's hash order, and then chooses among the keys that follow it cluster-wide.
 */
async function randomkeyInCluster({ node, database }: Session): Promise<Reply> {
  const { store, random, router } = node
  const localKey = await inTurns(router.runtime, randomKey(store, database, random))
  const starts: Uint8Array[] = router
    .clusterParts!.listing.bucketsIn({ database })
    .map(({ bytes }) => Buffer.concat([bytes, Buffer.from(random().toString(36).slice(2))]))
  if (localKey !== undefined) starts.push(localKey)
  const first = starts[Math.floor(random() * starts.length)]
  for (const start of first === undefined ? [new Uint8Array()] : [first, new Uint8Array()])
    for (let after: Uint8Array | undefined = start; after !== undefined;) {
      const order = router.clusterParts!.listing.lastMoveOf({ database }) === undefined ? 'key' : 'store'
      const { entries, last }: EntryPage = await router.list({ after, database, order, limit: randomChoices })
      const chosen = entries[Math.floor(random() * entries.length)]
      if (chosen !== undefined) return (out) => out.bulkBytes(withoutDatabasePrefix(database, chosen.key))
      after = last
    }
  return (out) => out.null()
}

/** Builds RENAME or RENAMENX. The record keeps its expiry and value type. */
const rename =
  (onlyNew: boolean) =>
  (context: CommandContext, args: CommandArguments, out: ReplyWriter): void => {
    const { store } = context
    const entry = store.getEntry(args.view(1))
    if (entry === undefined) {
      out.error('ERR no such key')
      return
    }
    const targetExists = onlyNew && store.borrow(args.bytes, args.start(2), args.end(2)) !== undefined
    if (!targetExists && !args.equal(1, 2))
      transfer(new CollectionCall(context, args, out), entry, store, args.view(2), true)
    if (onlyNew) out.integer(targetExists ? 0 : 1)
    else out.ok()
  }

function copyTarget(args: CommandArguments): number | undefined {
  for (let i = args.count - 2; i >= 3; i--) if (args.is(i, 'db')) return namedDatabase(args, i + 1)
  return undefined
}

function copy(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const { store } = context
  let target = store
  let replace = false
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'replace')) {
      replace = true
    } else if (args.is(i, 'db') && i + 1 < args.count) {
      const database = databaseArgument(args, ++i, out)
      if (database === undefined) return
      target = inDatabase(store, database)
    } else {
      out.error(syntaxError)
      return
    }
  }
  if (args.equal(1, 2) && databaseOf(target) === databaseOf(store)) {
    out.error(sameKey)
    return
  }
  const entry = store.getEntry(args.view(1))
  const targetExists = !replace && target.borrow(args.bytes, args.start(2), args.end(2)) !== undefined
  if (entry === undefined || targetExists) {
    out.integer(0)
    return
  }
  transfer(new CollectionCall(context, args, out), entry, target, args.view(2), false)
  out.integer(1)
}

function move(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  const { store } = context
  const database = databaseArgument(args, 2, out)
  if (database === undefined) return
  if (database === databaseOf(store)) {
    out.error(sameKey)
    return
  }
  const target = inDatabase(store, database)
  const entry = store.getEntry(args.view(1))
  const moves = entry !== undefined && target.borrow(args.bytes, args.start(1), args.end(1)) === undefined
  if (moves) transfer(new CollectionCall(context, args, out), entry, target, entry.key, true)
  out.integer(moves ? 1 : 0)
}

type Describe = (value: { length: number; integer: number; encoding: string | undefined }, out: ReplyWriter) => void

/**
 * Builds an OBJECT subcommand, such as ENCODING. Its reply is what Redis would report if the key's value had just been
 * written.
 */
const object =
  (describe: Describe) =>
  (context: CommandContext, args: CommandArguments, out: ReplyWriter): void => {
    const record = context.store.borrow(args.bytes, args.start(2), args.end(2))
    if (record === undefined) {
      out.null()
      return
    }
    const { bytes, valueStart, valueEnd } = record
    describe(
      {
        length: valueEnd - valueStart,
        integer: readInteger(bytes, valueStart, valueEnd),
        encoding: encodings[typeOfTag(record.tag)],
      },
      out,
    )
  }

function memoryUsage(context: CommandContext, args: CommandArguments, out: ReplyWriter): void {
  let leaves = sampledLeaves
  for (let i = 3; i < args.count; i += 2) {
    if (!args.is(i, 'samples') || i + 1 >= args.count) {
      out.error(syntaxError)
      return
    }
    const samples = integerArgument(args, i + 1, out)
    if (Number.isNaN(samples)) return
    if (samples < 0) {
      out.error(syntaxError)
      return
    }
    leaves = Math.max(sampledLeaves, samples || Number.POSITIVE_INFINITY)
  }
  const record = context.store.borrow(args.bytes, args.start(2), args.end(2))
  if (record === undefined) return void out.null()
  const bytes = args.length(2) + record.valueEnd - record.valueStart + recordOverheadBytes
  const type = collectionTypeOf(record.tag)
  if (type === undefined) out.integer(bytes)
  else
    new CollectionCall(context, args, out).run((call) =>
      out.integer(bytes + call.open(2, type).estimatePageBytes(leaves)),
    )
}

const objectHelp = [
  'ENCODING <key>',
  '    Return the kind of internal representation used in order to store the value',
  '    associated with a <key>.',
  'FREQ <key>',
  '    Return the access frequency index of the <key>. The returned integer is',
  '    proportional to the logarithm of the recent access frequency of the key.',
  'IDLETIME <key>',
  '    Return the idle time of the <key>, that is the approximated number of',
  '    seconds elapsed since the last access to the key.',
  'REFCOUNT <key>',
  '    Return the number of references of the value associated with the specified',
  '    <key>.',
]

const key1 = [1, 1, 1] as const
const key2 = [2, 2, 1] as const
const everyKey = [1, -1, 1] as const
const allShards = 'request_policy:all_shards'
const sumOfShards = 'request_policy:multi_shard response_policy:agg_sum'

const objectSubcommand = (name: string, since: string, summary: string, describe: Describe): KeyCommandSpec => ({
  name,
  arity: 3,
  flags: 'readonly',
  keys: key2,
  keyFlags: ['RO'],
  tips: 'nondeterministic_output',
  since,
  complexity: 'O(1)',
  summary,
  runOnKeys: object(describe),
})

export const keyspaceCommands: readonly CommandSpec[] = [
  {
    name: 'del',
    arity: -2,
    flags: 'write',
    keys: everyKey,
    keyFlags: ['RM delete'],
    tips: sumOfShards,
    since: '1.0.0',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Delete keys',
    access: 'check',
    merge: 'sum',
    isHeadOnly: true,
    runOnKeys: del,
  },
  {
    name: 'unlink',
    arity: -2,
    flags: 'write fast',
    keys: everyKey,
    keyFlags: ['RM delete'],
    tips: sumOfShards,
    since: '4.0.0',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Delete keys, like DEL',
    access: 'check',
    merge: 'sum',
    isHeadOnly: true,
    runOnKeys: del,
  },
  {
    name: 'exists',
    arity: -2,
    flags: 'readonly fast',
    keys: everyKey,
    keyFlags: ['RO'],
    tips: sumOfShards,
    since: '1.0.0',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Count the keys that exist',
    merge: 'sum',
    isHeadOnly: true,
    runOnKeys: countExisting,
  },
  {
    name: 'touch',
    arity: -2,
    flags: 'readonly fast',
    keys: everyKey,
    keyFlags: ['RO'],
    tips: sumOfShards,
    since: '3.2.1',
    complexity: 'O(N) where N is the number of keys.',
    summary: 'Count the keys that exist; access times are not stored',
    merge: 'sum',
    isHeadOnly: true,
    runOnKeys: countExisting,
  },
  {
    name: 'type',
    arity: 2,
    flags: 'readonly fast',
    keys: key1,
    keyFlags: ['RO'],
    since: '1.0.0',
    complexity: 'O(1)',
    summary: 'Get the type of a key',
    isHeadOnly: true,
    runOnKeys: type,
  },
  {
    name: 'keys',
    arity: 2,
    flags: 'readonly',
    categories: '@keyspace @dangerous',
    tips: 'request_policy:all_shards nondeterministic_output_order',
    since: '1.0.0',
    complexity: 'O(N) where N is the number of keys; other clients are served meanwhile.',
    summary: 'Find all keys that match a pattern',
    aclChecks: (args) => [keysMatching(args.view(1))],
    listedPrefix: (args) => literalStart(args.view(1)).start,
    differs: coveredByPattern,
    runWithoutSession: keysNow,
    isWholeKeyspace: true,
    runAsync: keysAsync,
  },
  {
    name: 'scan',
    arity: -2,
    flags: 'readonly',
    tips: 'nondeterministic_output request_policy:special response_policy:special',
    since: '2.8.0',
    complexity: 'O(COUNT) per call, O(N) for the whole iteration, where N is the number of keys.',
    summary: 'Iterate over the keys',
    aclChecks: (args) => [keysMatching(scanPattern(args))],
    listedPrefix: (args) => literalStart(scanPattern(args)).start,
    differs: coveredByPattern,
    runWithoutSession: scan,
    isWholeKeyspace: true,
    runInCluster: scanInCluster,
  },
  {
    name: 'dbsize',
    arity: 1,
    flags: 'readonly fast',
    tips: 'request_policy:all_shards response_policy:agg_sum',
    since: '1.0.0',
    complexity:
      'O(N) where N is the number of keys, O(1) when nothing was written since; other clients are served meanwhile.',
    summary: 'Count the keys of the selected database',
    differs: 'counts all keys, O(N), unless nothing was written since the last count',
    runWithoutSession: countNow,
    isWholeKeyspace: true,
    runAsync: dbsize,
    runInCluster: dbsizeInCluster,
  },
  {
    name: 'randomkey',
    arity: 1,
    flags: 'readonly',
    tips: `${allShards} response_policy:special nondeterministic_output`,
    since: '1.0.0',
    complexity: 'O(log N) where N is the number of keys.',
    summary: 'Get a random key',
    differs: 'is not uniform: in a large database, keys with rare prefixes are returned more often',
    aclChecks: readsAllKeys,
    runWithoutSession: (context, _, out) => runToCompletion(randomkey(context))(out),
    runAsync: inSteps(randomkey).runAsync,
    isWholeKeyspace: true,
    runInCluster: randomkeyInCluster,
  },
  {
    name: 'rename',
    arity: 3,
    flags: 'write',
    keys: [1, 2, 1],
    keyFlags: ['RW access delete', 'OW update'],
    since: '1.0.0',
    complexity: 'O(N) where N is the length of the value.',
    summary: 'Rename a key, atomically',
    event: 'rename',
    runOnKeys: rename(false),
  },
  {
    name: 'renamenx',
    arity: 3,
    flags: 'write fast',
    keys: [1, 2, 1],
    keyFlags: ['RW access delete', 'OW insert'],
    since: '1.0.0',
    complexity: 'O(N) where N is the length of the value.',
    summary: 'Rename a key, atomically, if the new name is free',
    event: 'rename',
    runOnKeys: rename(true),
  },
  {
    name: 'copy',
    arity: -3,
    flags: 'write denyoom',
    keys: [1, 2, 1],
    keyFlags: ['RO access', 'OW update'],
    since: '6.2.0',
    complexity: 'O(N) where N is the length of the value.',
    summary: 'Copy the value and expiry of a key to another key',
    // The key flags match Redis's, but COPY is not a blind write: it checks whether the destination exists.
    overwrites: () => false,
    targetDatabase: copyTarget,
    event: 'copy_to',
    runOnKeys: copy,
  },
  {
    name: 'move',
    arity: 3,
    flags: 'write fast',
    keys: key1,
    keyFlags: ['RW access update'],
    since: '1.0.0',
    complexity: 'O(N) where N is the length of the value.',
    summary: 'Move a key to another database, atomically',
    targetDatabase: (args) => namedDatabase(args, 2),
    event: 'move',
    runOnKeys: move,
  },
  {
    name: 'object',
    arity: -2,
    since: '2.2.3',
    complexity: 'Depends on subcommand.',
    summary: 'Show how a value is stored',
    differs:
      '`ENCODING` and `REFCOUNT` return what Redis would for a newly written value. `IDLETIME` is 0, because access ' +
      'times are not stored',
    subcommands: [
      objectSubcommand('encoding', '2.2.3', 'How Redis would store the value', ({ length, integer, encoding }, out) => {
        out.bulkText(encoding ?? (Number.isNaN(integer) ? (length <= embeddedBytesMax ? 'embstr' : 'raw') : 'int'))
      }),
      objectSubcommand('freq', '4.0.0', 'Access frequency: not kept here', (_, out) => {
        out.error(
          'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when ' +
            'switching between policies at runtime LRU and LFU data will take some time to adjust.',
        )
      }),
      objectSubcommand('idletime', '2.2.3', 'Seconds since the last access: not kept here, 0', (_, out) =>
        out.integer(0),
      ),
      objectSubcommand(
        'refcount',
        '2.2.3',
        'References to the value, as Redis would count them',
        ({ integer }, out) => {
          out.integer(integer >= 0 && integer < sharedIntegers ? sharedReferences : 1)
        },
      ),
      {
        name: 'help',
        arity: 2,
        flags: 'loading stale',
        since: '6.2.0',
        complexity: 'O(1)',
        summary: 'Show the subcommands',
        run: (_session, _args, out) => helpReply(out, 'object', objectHelp),
      },
    ],
  },
  {
    name: 'memory',
    arity: -2,
    categories: ' ',
    since: '4.0.0',
    complexity: 'Depends on subcommand.',
    summary: 'Show memory use',
    subcommands: [
      {
        name: 'usage',
        arity: -3,
        flags: 'readonly',
        keys: key2,
        keyFlags: ['RO'],
        categories: '@read',
        since: '4.0.0',
        complexity: 'O(1)',
        summary: 'Estimate the bytes that a key and its value take',
        differs:
          'returns the uncompressed key and value length plus 48 bytes per record. For a collection, it samples 64 ' +
          'pages per tree, or `SAMPLES` pages if that is more. `SAMPLES 0` reads all pages',
        usesPages: true,
        runOnKeys: memoryUsage,
      },
      {
        name: 'help',
        arity: 2,
        flags: 'loading stale',
        categories: ' ',
        since: '4.0.0',
        complexity: 'O(1)',
        summary: 'Show the subcommands',
        run: (_session, _args, out) =>
          helpReply(out, 'memory', [
            'USAGE <key> [SAMPLES <count>]',
            '    Return the bytes that <key> and its value take, roughly.',
          ]),
      },
    ],
  },
]
