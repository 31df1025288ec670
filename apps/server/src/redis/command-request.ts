import { crc32 } from 'node:zlib'
import type { Transaction } from '@caskade/cluster'
import {
  bucketLabel,
  databaseAdvice,
  type MultiMasterBucket,
  needsStrongMessage,
  scriptAdvice,
} from '../keyspace/bucket-table.js'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import { storedKey } from '../keyspace/keys.js'
import type { Request } from '../routing/request/request.js'
import type { Router } from '../routing/router.js'
import {
  type BucketAccess,
  type Command,
  firstScriptKey,
  keyIndexes,
  type QueuedCommand,
  scriptKeyCount,
} from './command.js'
import { errorReply } from './error-replies.js'

/** A transaction of a splittable command with more keys would stall the leader that executes it. */
const leaderKeysMax = 16_384

/** The connection or script that sends a command. */
export interface RequestSource {
  readonly node: { readonly router: Pick<Router, 'refusal'> }
  readonly database: number
  readonly inExecOrScript: boolean
  readonly transaction?: { readonly database: number } | undefined
  /** Whether a script is running on a multi-master key. Its store refuses all other keys. */
  readonly isOnOneKey?: boolean
}

/** Presents a Redis command with keys to the router as a `Request`. `reset` reuses one object for many commands. */
export class CommandRequest implements Request {
  command!: Command
  args!: CommandArguments
  database = 0
  keyCount = 0
  #source!: RequestSource
  #firstKey = 0
  #keyStep = 1
  /** The argument indexes of the keys. If set, they override `#firstKey` and `#keyStep`. */
  #keyIndexes: readonly number[] | undefined

  /** Points this request at another command, whose argument count must already have been checked. */
  reset(source: RequestSource, command: Command, args: CommandArguments): this {
    const { transaction, database } = source
    const { firstKey, lastKey, keyStep } = command
    this.#source = source
    this.command = command
    this.args = args
    this.database = transaction === undefined ? database : transaction.database
    this.#keyIndexes = command.findKeys?.(args)
    if (this.#keyIndexes !== undefined) this.keyCount = this.#keyIndexes.length
    else if (command.script === undefined) {
      const last = lastKey < 0 ? args.count + lastKey : lastKey
      this.#firstKey = firstKey
      this.#keyStep = keyStep
      this.keyCount = last === firstKey ? 1 : Math.floor((last - firstKey) / keyStep) + 1
    } else {
      this.#firstKey = firstScriptKey
      this.#keyStep = 1
      this.keyCount = scriptKeyCount(args) || 0
    }
    return this
  }

  /** Returns the argument index of the key with this `index`. */
  argumentOf(index: number): number {
    return this.#keyIndexes === undefined ? this.#firstKey + index * this.#keyStep : this.#keyIndexes[index]!
  }

  keyBytes(): Uint8Array {
    return this.args.bytes
  }

  keyStart(index: number): number {
    return this.args.start(this.argumentOf(index))
  }

  keyEnd(index: number): number {
    return this.args.end(this.argumentOf(index))
  }

  get targetDatabase(): number | undefined {
    return this.command.targetDatabase?.(this.args)
  }

  get hasOtherKeys(): boolean {
    return mayUseOtherKeys(this)
  }

  /** True for DEL, UNLINK, EXISTS and TOUCH. */
  get omitsValues(): boolean {
    return this.command.merge === 'sum'
  }

  get isLarge(): boolean {
    return this.keyCount > leaderKeysMax && isSplittable(this.command)
  }

  get hasChannels(): boolean {
    return this.command.group === 'pubsub'
  }

  get allowsEmptyKey(): boolean {
    const { command } = this
    if (command.runOnKeys === undefined || command.recordSpec !== undefined) return false
    return command.script !== undefined || readsOrDeletes(command)
  }

  get writes(): boolean {
    const { isWrite, recordSpec } = this.command
    return isWrite && (recordSpec === undefined || recordSpec.writes(this.args))
  }

  /**
   * How the command uses its records in a multi-master bucket. `undefined` for a script, and for a command that needs a
   * strong bucket.
   */
  get access(): BucketAccess | undefined {
    const { runOnKeys, script, emitsOwnEvents } = this.command
    // `emitsOwnEvents` identifies commands on collections, such as hashes and lists. They need a leader, because a
    // collection is stored as a B-tree, and concurrent changes to it on different replicas cannot be merged.
    if (runOnKeys === undefined || script !== undefined || emitsOwnEvents === true) return undefined
    return accessOf(this.command, this.args)
  }

  bucketProblem(bucket: MultiMasterBucket, hasStrongKeys: boolean, areMoving: boolean): string | undefined {
    const { name, script, recordSpec, merge } = this.command
    const { transaction, inExecOrScript, isOnOneKey } = this.#source
    const hasSeveralKeys = script !== undefined && this.keyCount > 1 && this.lockedKeys().length > 1
    if (hasSeveralKeys || (inExecOrScript && isOnOneKey !== true))
      return needsStrongMessage('A script with several keys, or with one that is not in KEYS,', bucket, scriptAdvice)
    if (script !== undefined) return undefined
    // Alone, CASKADE.READ and CASKADE.WRITE reject unsupported requests themselves, with the Caskade client's error codes.
    if (recordSpec !== undefined)
      return transaction === undefined && !inExecOrScript
        ? undefined
        : needsStrongMessage(`${name.toUpperCase()} in MULTI or a script`, bucket, databaseAdvice)
    if (this.access === undefined) return needsStrongMessage(name.toUpperCase(), bucket, databaseAdvice)
    // Both kinds accept MSET, so a move must not make it fail.
    if (!hasStrongKeys || merge !== undefined || (areMoving && name === 'mset' && this.args.count % 2 === 1))
      return undefined
    return (
      `${name.toUpperCase()} cannot combine keys of a strong bucket and of the multi-master ` +
      `${bucketLabel(bucket)}: split it`
    )
  }

  lockedKeys(): Transaction['keys'] {
    return lockedKeys([this])
  }
}

/** Whether the command treats each key on its own: MGET, DEL, UNLINK, EXISTS, TOUCH and CASKADE.READ. */
export const isSplittable = ({ merge, recordSpec, isWrite }: Command): boolean =>
  merge !== undefined || (recordSpec !== undefined && !isWrite)

/** Whether the command only reads or deletes. DEL and UNLINK are the only writes with `merge: 'sum'`. */
export const readsOrDeletes = ({ isWrite, merge }: Command): boolean => !isWrite || merge === 'sum'

export const mayUseOtherKeys = ({ command, args }: QueuedCommand): boolean =>
  command.script !== undefined || command.usesOtherKeys?.(args) === true

/** Whether the command overwrites the key in argument `index` without reading the previous record (a blind write). */
export function overwrites(command: Command, args: CommandArguments, index: number): boolean {
  if (command.overwrites !== undefined) return command.overwrites(args)
  const { keyFlags = [], firstKey, keyStep } = command
  return (keyFlags[(index - firstKey) / keyStep] ?? keyFlags.at(-1)) === 'OW update'
}

/**
 * Returns a dummy key for scripts that declare no keys, so that they can be routed to a partition. The key contains a
 * hash of the arguments, because a transaction may lock it. With a constant key, all such scripts would contend for one
 * lock.
 */
function placeholderKey(commands: readonly QueuedCommand[]): string {
  let hash = 0
  for (const { args } of commands) for (let i = 1; i < args.count; i++) hash = crc32(args.view(i), hash)
  return `{script}${hash}`
}

/** Returns the keys that a transaction must lock to run these commands together, including the `watched` keys. */
export function lockedKeys(commands: readonly QueuedCommand[], watched: Iterable<string> = []): Transaction['keys'] {
  const isRead = new Map<string, boolean>()
  for (const key of watched) isRead.set(key, true)
  let mayReadAny = false
  for (const queued of commands) {
    const { command, args, database } = queued
    mayReadAny ||= mayUseOtherKeys(queued)
    for (const index of keyIndexes(command, args)) {
      // Skip the empty key: it never has a record, and a lock on it would cover its entire partition.
      if (args.length(index) === 0) continue
      const key = storedKey(database, args.view(index)).toString('latin1')
      isRead.set(key, isRead.get(key) === true || !overwrites(command, args, index))
    }
    const target = command.targetDatabase?.(args)
    if (target !== undefined) isRead.set(storedKey(target, args.view(command.lastKey)).toString('latin1'), true)
  }
  if (isRead.size === 0) isRead.set(placeholderKey(commands), false)
  return Array.from(isRead, ([key, isKeyRead]) => ({
    key: Buffer.from(key, 'latin1'),
    isRead: isKeyRead || mayReadAny,
  }))
}

const scratchRequest = new CommandRequest()

/** Returns the error reply if one of the command's keys is invalid, or its bucket does not support the command. */
export function keyRefusal(source: RequestSource, command: Command, args: CommandArguments): string | undefined {
  if (command.firstKey === 0 && command.script === undefined && command.findKeys === undefined) return undefined
  const error = source.node.router.refusal(scratchRequest.reset(source, command, args))
  return error && errorReply(error)
}

/** How a command on strings uses its records in a multi-master bucket. See `CommandRequest.access`. */
export function accessOf({ isWrite, access }: Command, args: CommandArguments): BucketAccess | undefined {
  if (!isWrite) return 'read'
  return typeof access === 'function' ? access(args) : access
}
