import type { CommandStore } from '@caskade/cluster'
import { argumentsOf } from '../keyspace/command-arguments.js'
import { keyName } from '../keyspace/keys.js'
import { localCollectionDeps } from '../redis/collections/collection-deps.js'
import { findCommand } from '../redis/command.js'
import type { CommandContext } from '../redis/command-context.js'
import { CommandTable } from '../redis/commands/command-table.js'
import { ReplyError } from '../redis/record-type.js'
import { ReplyWriter } from '../redis/reply-writer.js'

/** A string, as latin1 text. */
export interface StringRecord {
  readonly value: string
  /** Unix milliseconds, or 0. */
  readonly expiresAt: number
}

const commands = new CommandTable()
const collections = localCollectionDeps(() => 0, 0)
const out = new ReplyWriter(1 << 20)

/** The names of the commands that a multi-master bucket accepts, at least with some arguments. */
export const multiMasterCommands: readonly string[] = commands.numbered
  .filter(({ runOnKeys, emitsOwnEvents }) => runOnKeys !== undefined && emitsOwnEvents !== true)
  .filter(({ isWrite, access, script, recordSpec }) => !isWrite || (access ?? script ?? recordSpec) !== undefined)
  .map(({ fullName }) => fullName)

/**
 * Runs the handler of a command on one key, whose record is `found`, at the time `nowMs`. Returns the reply in RESP2 as
 * latin1 text, and what the command has `written`: a record, `null` for a deletion, or `undefined` for nothing.
 */
export function runOnString(
  words: readonly string[],
  found: StringRecord | null,
  nowMs: number,
): { reply: string; written: StringRecord | null | undefined } {
  let written: StringRecord | null | undefined
  const put = (value: string, expiresAt: number): number => {
    written = { value, expiresAt }
    return 0
  }
  const remove = (): number => {
    written = null
    return 0
  }
  const borrow = () => {
    const record = written === undefined ? found : written
    if (record === null) return undefined
    const bytes = Buffer.from(record.value, 'latin1')
    return { bytes, valueStart: 0, valueEnd: bytes.length, sequence: 0, expiresAt: record.expiresAt, tag: 0, stamp: 0 }
  }
  const store: CommandStore = {
    borrow,
    getEntry(key) {
      const record = borrow()
      return record && { ...record, key, value: record.bytes, version: 1, writtenAt: nowMs }
    },
    putFrom: (_key, _start, _end, value, start, end, expiresAt) => put(keyName(value, start, end), expiresAt),
    putSync: (_key, value, options) => put(keyName(value), options?.expiresAt ?? 0),
    deleteFrom: remove,
    deleteSync: remove,
    atomic: (apply) => apply(),
  }
  const args = argumentsOf(words)
  const counters = { keyspaceHits: 0, keyspaceMisses: 0 }
  // No command on a string runs a script.
  const context = {
    store,
    clock: () => nowMs,
    now: nowMs,
    time: { offsetMs: 0 },
    valueBytesMax: 1 << 20,
    counters,
    collections,
  } as CommandContext
  try {
    findCommand({ commands }, args)!.runOnKeys!(context, args, out)
    return { reply: keyName(out.bytes, 0, out.length), written }
  } catch (error) {
    if (error instanceof ReplyError) return { reply: `-${error.message}\r\n`, written: undefined }
    throw error
  } finally {
    out.clear()
  }
}
