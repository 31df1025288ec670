import { type PendingEntry, Stream, StreamGroup, streamIdMax, streamIdText } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { helpReply } from '../../command-replies.js'
import { ReplyError } from '../../record-type.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { CommandSpec } from '../command-spec.js'
import { integerAt } from './arguments.js'
import type { CollectionCall } from './collection-call.js'
import { anyResult, type CollectionSpec, keyCommand } from './specs.js'
import { anyIdOf, idAt, saveStream, writeEntries, writeEntry, writeId } from './stream-codec.js'

/* XGROUP and XINFO, whose subcommands take the key in argument 2. */

const subcommandSyntaxError = (args: CommandArguments) =>
  new RangeError(
    `unknown subcommand or wrong number of arguments for '${args.printable(1, 128)}'. Try ${args.text(0).toUpperCase()} HELP.`,
  )

function streamOf(call: CollectionCall, mkStream = false): Stream {
  const stream = new Stream(call.open(2, 'stream'))
  if (stream.collection.exists || mkStream) return stream
  throw new RangeError(
    'The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.',
  )
}

function groupOf({ args }: CollectionCall, stream: Stream): StreamGroup {
  const group = StreamGroup.find(stream, args.view(3))
  if (group === undefined)
    throw new ReplyError(`NOGROUP No such consumer group '${args.printable(3)}' for key name '${args.printable(2)}'`)
  return group
}

function saveGroup(call: CollectionCall, group: StreamGroup): void {
  group.store()
  saveStream(call, group.stream, `xgroup-${call.args.text(1).toLowerCase()}`)
}

/** Parses the options of XGROUP CREATE and XGROUP SETID. */
function groupOptions(args: CommandArguments): { mkStream: boolean; read: number | undefined } {
  let [mkStream, read] = [false, -1]
  for (let i = 5; i < args.count; i++) {
    if (args.is(1, 'create') && args.is(i, 'mkstream')) mkStream = true
    else if (args.is(i, 'entriesread') && i + 1 < args.count) read = integerAt(args, ++i)
    else throw subcommandSyntaxError(args)
    if (read < -1) throw new RangeError('value for ENTRIESREAD must be positive or -1')
  }
  return { mkStream, read: read < 0 ? undefined : read }
}

function create(call: CollectionCall): void {
  const { args, out } = call
  const { mkStream, read } = groupOptions(args)
  const stream = streamOf(call, mkStream)
  const lastId = args.is(4, '$') ? stream.lastId : idAt(args, 4)
  if (StreamGroup.find(stream, args.view(3)) !== undefined)
    throw new ReplyError('BUSYGROUP Consumer Group name already exists')
  saveGroup(call, Object.assign(new StreamGroup(stream, args.view(3)), { lastId, read }))
  out.ok()
}

function setid(call: CollectionCall): void {
  const { args, out } = call
  const { read } = groupOptions(args)
  const group = groupOf(call, streamOf(call))
  saveGroup(call, Object.assign(group, { lastId: args.is(4, '$') ? group.stream.lastId : anyIdOf(args.text(4)), read }))
  out.ok()
}

function destroy(call: CollectionCall): void {
  const group = StreamGroup.find(streamOf(call), call.args.view(3))
  group?.destroy()
  if (group !== undefined) saveStream(call, group.stream, 'xgroup-destroy')
  call.out.integer(Number(group !== undefined))
}

function createConsumer(call: CollectionCall): void {
  const [group, name] = [groupOf(call, streamOf(call)), call.args.view(4)]
  const isNew = group.consumer(name) === undefined && group.see(name, call.context.clock())
  if (isNew) saveGroup(call, group)
  call.out.integer(Number(isNew))
}

function deleteConsumer(call: CollectionCall): void {
  const group = groupOf(call, streamOf(call))
  const consumer = group.consumer(call.args.view(4))
  if (consumer !== undefined) {
    group.deleteConsumer(consumer.name)
    saveGroup(call, group)
  }
  call.out.integer(consumer?.pending ?? 0)
}

// Handlers and reply helpers of the XINFO subcommands

/** A field value in an XINFO reply. A function is called to write the value itself. */
type InfoValue = number | string | Buffer | undefined | (() => void)

function writeInfoMap(out: ReplyWriter, fields: Record<string, InfoValue>): void {
  out.map(Object.keys(fields).length)
  for (const [name, value] of Object.entries(fields)) {
    out.bulkText(name)
    if (typeof value === 'function') value()
    else if (typeof value === 'number') out.integer(value)
    else if (value === undefined) out.null()
    else out.bulkBytes(Buffer.from(value))
  }
}

function writeList<Item>(
  out: ReplyWriter,
  items: readonly Item[],
  fieldsOf: (item: Item) => Record<string, InfoValue>,
): void {
  out.array(items.length)
  for (const item of items) writeInfoMap(out, fieldsOf(item))
}

function existingStream(call: CollectionCall): Stream {
  const stream = new Stream(call.read(2, 'stream'))
  if (!stream.collection.exists) throw new RangeError('no such key')
  return stream
}

const progressOf = ({ lastId, read, lag }: StreamGroup) => ({
  'last-delivered-id': streamIdText(lastId),
  'entries-read': read,
  lag,
})

function groups(call: CollectionCall): void {
  writeList(call.out, StreamGroup.all(existingStream(call)), (group) => ({
    name: group.name,
    consumers: group.consumers().length,
    pending: group.pendingCount,
    ...progressOf(group),
  }))
}

function consumers(call: CollectionCall): void {
  const now = call.context.clock()
  const all = groupOf(call, existingStream(call)).consumers()
  writeList(call.out, all, ({ name, pending, seenMs, activeMs }) => ({
    name,
    pending,
    idle: Math.max(0, now - seenMs),
    inactive: activeMs < 0 ? -1 : Math.max(0, now - activeMs),
  }))
}

function writePending({ out, context }: CollectionCall, entries: readonly PendingEntry[], hasConsumer: boolean): void {
  out.array(entries.length)
  for (const { id, consumer, deliveredMs, deliveries } of entries) {
    out.array(hasConsumer ? 4 : 3)
    writeId(out, id)
    if (hasConsumer) out.bulkBytes(consumer)
    out.integer(Math.max(0, deliveredMs - context.time.offsetMs))
    out.integer(deliveries)
  }
}

const fullGroupInfo = (call: CollectionCall, limit: number) => (group: StreamGroup) => ({
  name: group.name,
  ...progressOf(group),
  'pel-count': group.pendingCount,
  pending: () => writePending(call, group.pendingRange(0n, streamIdMax, limit), true),
  consumers: () =>
    writeList(call.out, group.consumers(), ({ name, seenMs, activeMs, pending }) => ({
      name,
      'seen-time': seenMs - call.context.time.offsetMs,
      'active-time': activeMs < 0 ? activeMs : activeMs - call.context.time.offsetMs,
      'pel-count': pending,
      pending: () => writePending(call, group.pendingRange(0n, streamIdMax, limit, name), false),
    })),
})

function describe(call: CollectionCall): void {
  const { args, out } = call
  const stream = existingStream(call)
  const isFull = args.count > 3
  if (isFull && !(args.is(3, 'full') && (args.count === 4 || (args.count === 6 && args.is(4, 'count')))))
    throw subcommandSyntaxError(args)
  const given = args.count === 6 ? integerAt(args, 5) : -1
  const limit = given < 0 ? 10 : given || Number.POSITIVE_INFINITY
  const pages = [...stream.collection.trees[0]!.pageNumbers()].length
  const all = StreamGroup.all(stream)
  const entryAtEnd = (isLast: boolean) => {
    const entry = stream.get(stream.idAtEnd(isLast))
    return entry && (() => writeEntry(out, entry))
  }
  writeInfoMap(out, {
    length: stream.size,
    'radix-tree-keys': pages,
    'radix-tree-nodes': pages + 1,
    'last-generated-id': streamIdText(stream.lastId),
    'max-deleted-entry-id': streamIdText(stream.deletedId),
    'entries-added': stream.added,
    'recorded-first-entry-id': streamIdText(stream.idAtEnd(false)),
    ...(isFull
      ? {
          entries: () => writeEntries(out, stream, stream.ranks(0n, streamIdMax, limit)),
          groups: () => writeList(out, all, fullGroupInfo(call, limit)),
        }
      : { groups: all.length, 'first-entry': entryAtEnd(false), 'last-entry': entryAtEnd(true) }),
  })
}

const since = '5.0.0'

/** Builds a container command with a HELP subcommand. `usages` gives each subcommand's argument syntax for HELP. */
function containerCommand(
  name: string,
  summary: string,
  subcommands: readonly CollectionSpec[],
  usages: readonly string[],
): CommandSpec {
  const lines = subcommands.flatMap((each, i) => [
    `${each.name.toUpperCase()} <key> ${usages[i]}`.trim(),
    `    ${each.summary}.`,
  ])
  return {
    name,
    arity: -2,
    since,
    complexity: 'Depends on subcommand.',
    summary,
    subcommands: [
      ...subcommands.map((spec) => keyCommand({ keys: [2, 2, 1], ...spec })),
      {
        name: 'help',
        arity: 2,
        flags: 'loading stale',
        since,
        complexity: 'O(1)',
        summary: 'Show the subcommands',
        run: (_session, _args, out) => helpReply(out, name, lines),
      },
    ],
  }
}

const addSpec = { flags: 'write denyoom', keyFlags: ['RW insert'], since }
const deleteSpec = { flags: 'write', keyFlags: ['RW delete'], since }
const infoSpec = { flags: 'readonly', keyFlags: ['RO access'], since }

export const groupCommands: readonly CommandSpec[] = [
  containerCommand(
    'xgroup',
    'Change the consumer groups of a stream',
    [
      { ...addSpec, name: 'create', arity: -5, summary: 'Add a group', call: create },
      {
        ...deleteSpec,
        name: 'setid',
        arity: -5,
        keyFlags: ['RW update'],
        summary: 'Set the last id that a group has delivered',
        call: setid,
      },
      { ...deleteSpec, name: 'destroy', arity: 4, summary: 'Delete a group', call: destroy },
      { ...addSpec, name: 'createconsumer', arity: 5, since: '6.2.0', summary: 'Add a consumer', call: createConsumer },
      {
        ...deleteSpec,
        name: 'delconsumer',
        arity: 5,
        summary: 'Delete a consumer and its pending entries',
        call: deleteConsumer,
      },
    ],
    [
      '<group> <id|$> [MKSTREAM] [ENTRIESREAD <count>]',
      '<group> <id|$> [ENTRIESREAD <count>]',
      '<group>',
      '<group> <consumer>',
      '<group> <consumer>',
    ],
  ),
  containerCommand(
    'xinfo',
    'Describe a stream',
    [
      {
        ...infoSpec,
        name: 'stream',
        arity: -3,
        summary: 'Describe a stream',
        differs: '`radix-tree-keys` and `radix-tree-nodes` count pages',
        call: describe,
      },
      { ...infoSpec, name: 'groups', arity: 3, summary: 'Describe its groups', call: groups },
      {
        ...infoSpec,
        name: 'consumers',
        arity: 4,
        tips: anyResult,
        summary: 'Describe the consumers of a group',
        differs:
          'resetting `idle` is a write, so empty reads and claims reset it at most every 100 ms. With `BLOCK`, they ' +
          'reset it every 5 s, including while blocked',
        call: consumers,
      },
    ],
    ['[FULL [COUNT <count>]]', '', '<group>'],
  ),
]
