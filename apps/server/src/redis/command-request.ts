import { crc32 } from 'node:zlib'
import type { Transaction } from '@caskade/cluster'
import { bucketLabel, type MultiMasterBucket, needsStrongMessage } from '../keyspace/bucket-table.js'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import { storedKey } from '../keyspace/keys.js'
import type { QuorumAccess } from '../routing/buckets/quorum-run.js'
import type { Request } from '../routing/request.js'
import type { Router } from '../routing/router.js'
import { type Command, firstScriptKey, keyIndexes, type QueuedCommand, scriptKeyCount } from './command.js'
import { errorReply } from './error-replies.js'

/** The connection or script that sends a command. */
export interface RequestSource {
  readonly node: { readonly router: Pick<Router, 'mayHaveOldLeaders' | 'refusal'> }
  readonly database: number
  readonly inExecOrScript: boolean
  readonly transaction?: { readonly database: number } | undefined
}

/** A command with keys, as the router sees it. One object serves many commands, one after another. */
export class CommandRequest implements Request {
  command!: Command
  args!: CommandArguments
  database = 0
  keyCount = 0
  #node!: RequestSource['node']
  #firstKey = 0
  #keyStep = 1
  /** In place of these two. */
  #keyIndexes: readonly number[] | undefined
  #isQueued = false
  #isFromScript = false

  /** From now on it is this command, which has the right number of arguments. */
  reset(
    { node, transaction, database, inExecOrScript }: RequestSource,
    command: Command,
    args: CommandArguments,
  ): this {
    const { firstKey, lastKey, keyStep } = command
    this.#node = node
    this.command = command
    this.args = args
    this.database = transaction === undefined ? database : transaction.database
    this.#isQueued = transaction !== undefined
    this.#isFromScript = inExecOrScript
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

  /** Which argument this key is. */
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

  get allowsEmptyKey(): boolean {
    const { command } = this
    if (command.runOnKeys === undefined || command.recordSpec !== undefined || this.#node.router.mayHaveOldLeaders)
      return false
    return command.script !== undefined || readsOrDeletes(command)
  }

  get writes(): boolean {
    const { isWrite, recordSpec } = this.command
    return isWrite && (recordSpec === undefined || recordSpec.writes(this.args))
  }

  /** `undefined`: its result is only right if a leader orders all commands. */
  get access(): QuorumAccess | undefined {
    const { runOnKeys, script, isWrite, access, emitsOwnEvents } = this.command
    // The pages of a collection could not be merged.
    if (runOnKeys === undefined || script !== undefined || emitsOwnEvents === true) return undefined
    if (!isWrite) return 'read'
    return typeof access === 'function' ? access(this.args) : access
  }

  bucketProblem(bucket: MultiMasterBucket, hasStrongKeys: boolean): string | undefined {
    const { name, group, script, recordSpec, merge } = this.command
    // Their arguments are channels.
    if (group === 'pubsub') return undefined
    if (this.#isQueued) return needsStrongMessage('MULTI', bucket)
    if (this.#isFromScript || script !== undefined) return needsStrongMessage('A script', bucket)
    // It refuses what it cannot do with the error codes of the client.
    if (recordSpec !== undefined) return undefined
    if (this.access === undefined)
      return needsStrongMessage(name === 'set' ? 'SET with NX, XX or GET' : name.toUpperCase(), bucket)
    if (!hasStrongKeys || merge !== undefined) return undefined
    return `${name.toUpperCase()} has keys of a strong bucket and of the multi-master ${bucketLabel(bucket)}: split it`
  }

  lockedKeys(): Transaction['keys'] {
    return lockedKeys([this])
  }
}

/** Of the commands that write, only DEL and UNLINK sum up their parts. */
export const readsOrDeletes = ({ isWrite, merge }: Command): boolean => !isWrite || merge === 'sum'

export const mayUseOtherKeys = ({ command, args }: QueuedCommand): boolean =>
  command.script !== undefined || command.usesOtherKeys?.(args) === true

/** Whether a command only overwrites the key that is its argument `index`, and never looks at the record before. */
export function overwrites(command: Command, args: CommandArguments, index: number): boolean {
  if (command.overwrites !== undefined) return command.overwrites(args)
  const { keyFlags = [], firstKey, keyStep } = command
  return (keyFlags[(index - firstKey) / keyStep] ?? keyFlags.at(-1)) === 'OW update'
}

/** Gives scripts without keys a partition to run in. It may be locked, so it differs for different arguments. */
function placeholderKey(commands: readonly QueuedCommand[]): string {
  let hash = 0
  for (const { args } of commands) for (let i = 1; i < args.count; i++) hash = crc32(args.view(i), hash)
  return `{script}${hash}`
}

/** The keys of commands that run together, for a transaction. */
export function lockedKeys(commands: readonly QueuedCommand[], watched: Iterable<string> = []): Transaction['keys'] {
  const isRead = new Map<string, boolean>()
  for (const key of watched) isRead.set(key, true)
  let mayReadAny = false
  for (const queued of commands) {
    const { command, args, database } = queued
    mayReadAny ||= mayUseOtherKeys(queued)
    for (const index of keyIndexes(command, args)) {
      // It has no record, and a lock on it would cover its whole partition.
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

/** The error reply if a key of the command is invalid, or its bucket cannot run the command. */
export function keyRefusal(source: RequestSource, command: Command, args: CommandArguments): string | undefined {
  if (command.firstKey === 0 && command.script === undefined && command.findKeys === undefined) return undefined
  const error = source.node.router.refusal(scratchRequest.reset(source, command, args))
  return error && errorReply(error)
}
