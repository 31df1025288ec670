import type { PartitionStore } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { baseStoreOf, databaseOf, inDatabase, inScript } from '../../keyspace/key-view.js'
import { keyProblem } from '../../keyspace/keys.js'
import { luaBytesMax, ScriptLimitError } from '../../lua/lua.js'
import { OneKeyStore } from '../../routing/multi-master/conditions/one-key-store.js'
import { limitReply } from '../caskade-limits.js'
import type { WriteGroup } from '../collections/write-group.js'
import { type Command, findCommand, firstScriptKey, hasArity, keyIndexes } from '../command.js'
import type { CommandContext } from '../command-context.js'
import { CommandRequest } from '../command-request.js'
import { runOnKeys } from '../host/body-run.js'
import type { CommandHost, ScriptCaller } from '../host/command-host.js'
import { listAtLeader, listsAtLeader } from '../host/leader-listing.js'
import type { PartitionNotes } from '../partition-notes/partition-notes.js'
import { ReplyWriter } from '../reply-writer.js'
import type { User } from '../users/user.js'
import type { KeySampler } from './key-sampler.js'
import { undeclaredKey } from './undeclared-keys.js'

/** One EVAL, EVALSHA or read-only variant to run. */
export interface ScriptRequest {
  readonly context: CommandContext
  readonly user: User
  readonly args: CommandArguments
  readonly keyCount: number
  readonly mayWrite: boolean
}

/**
 * Objects that record warnings for the operator about scripts that a cluster with several partitions would reject or
 * run more slowly.
 */
export interface KeyRecorders {
  readonly notes: PartitionNotes | undefined
  readonly sampler: KeySampler | undefined
}

/** Matches errors about keys that Caskade rejects but Redis would accept. */
const refusedKey = /^(?:ERR invalid key|WRONGBUCKET)/

/**
 * Applies the size limits of client commands to a script's command. Lua's memory limit is not enough, because a script
 * can pass one string thousands of times.
 */
function sizeError({ valueBytesMax, limits }: CommandHost, args: CommandArguments): string | undefined {
  let bytes = 0
  for (let i = 0; i < args.count; i++) {
    if (args.length(i) > valueBytesMax)
      return `ERR an argument must have at most ${valueBytesMax} bytes (setting value-bytes-max), got ${args.length(i)}`
    bytes += args.length(i)
  }
  return bytes > limits.queryBytesMax
    ? `ERR a command must have at most ${limits.queryBytesMax} bytes, got ${bytes}`
    : undefined
}

/**
 * Flushes the buffered collection changes that `command` may read from `group` to the store. This is needed for a
 * command that does not use the `WriteGroup` itself, and so cannot see its buffered changes.
 */
function flushUsedCollections(group: WriteGroup, command: Command, args: CommandArguments): void {
  if (!group.hasUnwritten() || command.publishes === true || command.name === 'time') return
  if (command.runOnKeys === undefined || command.usesOtherKeys?.(args) === true) group.write()
  else for (const at of keyIndexes(command, args)) group.writeKey(args.bytes, args.start(at), args.end(at))
}

/**
 * Runs the commands that a script calls through `redis.call` and `redis.pcall`, with the checks that a client's
 * commands get.
 *
 * The `Interpreter` owns the client, and calls `begin` before each script. All commands of a script see the same time.
 * In a cluster, the client also detects undeclared keys of other partitions, and then sets `needsTransaction`.
 */
export class ScriptClient {
  readonly node: CommandHost
  /** Holds the reply to the latest command. */
  readonly out = new ReplyWriter(luaBytesMax / 2)
  /**
   * Whether the script has tried to use an undeclared key of another partition, and must therefore run again as a
   * transaction.
   */
  needsTransaction = false
  readonly #caller: ScriptCaller
  readonly #recorders: KeyRecorders
  readonly #keys = new CommandRequest()
  #request!: ScriptRequest
  #context!: CommandContext
  readonly #record = { writtenBytes: 0, jsonKeys: new Set<string>() }
  /** The script's declared keys, decoded as latin1. Built on first use. */
  #declaredKeys: Set<string> | undefined
  /** Whether the running script's commands may take the short path of `#isPlain`. */
  #hasPlainCalls = false
  readonly #clock = () => this.#context.now

  constructor(node: CommandHost, recorders: KeyRecorders) {
    this.node = node
    this.#caller = node.newScriptCaller()
    this.#recorders = recorders
    this.out.canRollBack = true
  }

  /** Resets the client for a new script, whose commands all run at the time `now`. */
  begin(request: ScriptRequest, now: number): void {
    const { time, valueBytesMax, counters, scripts, collections, partition } = request.context
    const store = inScript(inDatabase(request.context.store, 0), this.#record)
    this.#record.writtenBytes = 0
    if (this.#record.jsonKeys.size > 0) this.#record.jsonKeys.clear()
    const clock = this.#clock
    this.#request = request
    this.#context = { store, clock, now, time, valueBytesMax, counters, scripts, collections, partition }
    this.#declaredKeys = undefined
    this.needsTransaction = false
    this.#caller.user = request.user
    this.#caller.database = databaseOf(request.context.store)
    this.#caller.isOnOneKey = baseStoreOf(store) instanceof OneKeyStore
    this.#hasPlainCalls =
      this.#caller.refusesOnlyKeys === true &&
      !this.#caller.isOnOneKey &&
      this.#recorders.sampler?.isOn !== true &&
      (partition === undefined || request.keyCount > 0)
    this.out.protocol = 2
  }

  /** Runs one command, and writes its reply to `out`. Statistics measure its duration from `node.lastMonotonicMs`. */
  call(args: CommandArguments): void {
    const { node, out } = this
    const command = findCommand(node, args)
    const { group, cache } = node.collections
    // An earlier command may have needed another partition, or a B-tree page that is still being read from disk. If the
    // script caught that command's error and continued, throw again to abort the script.
    if (this.needsTransaction) throw undeclaredKey(this.#request.context.store)
    cache.loads.throwIfWaiting()
    if (command !== undefined && command.joinsGroup !== true && hasArity(command, args.count))
      flushUsedCollections(group, command, args)
    let refusal: string | undefined
    if (command === undefined) refusal = 'ERR Unknown Redis command called from script'
    else if (!this.#isPlain(command, args)) refusal = this.#refusal(command, args)
    out.clear()
    node.counters.commands++
    // At a leader, the script may belong to another node's client, and may run several times.
    if (this.#context.partition === undefined && refusal === undefined) this.#caller.observe?.(command!, args)
    if (refusal !== undefined) out.error(refusal)
    else if (command!.isWholeKeyspace === true && this.#context.partition !== undefined)
      listAtLeader(node, command!, this.#caller.database, args, out)
    else if (command!.runOnKeys === undefined) this.#caller.run(command!, args, out)
    else runOnKeys(node, command!, this.#context, this.#caller.database, args, out, node.lastMonotonicMs)
    if (group.isOpen && group.isFull) group.write()
    const bytesMax = node.limits.transactionBytesMax
    if (this.#record.writtenBytes > bytesMax) throw new ScriptLimitError(`it writes more than ${bytesMax} bytes`)
  }

  /** Returns whether the script's user has permission to run a command. */
  mayRun(command: Command, args: CommandArguments): boolean {
    const { user } = this.#caller
    if (!user.isRestricted) return true
    return hasArity(command, args.count) && this.#caller.hasPermission(command, args)
  }

  /**
   * A quick check that most calls pass, and after which `#refusal` would find nothing: the command has one valid key,
   * which is strong and in the script's partition.
   */
  #isPlain(command: Command, args: CommandArguments): boolean {
    if (!this.#hasPlainCalls || !command.isPlainCall || !hasArity(command, args.count)) return false
    const { firstKey, lastKey } = command
    if (firstKey !== (lastKey < 0 ? args.count + lastKey : lastKey)) return false
    if (command.isWrite && !this.#request.mayWrite) return false
    const { localMember } = this.node
    const { partition } = this.#context
    const start = args.start(firstKey)
    const end = args.end(firstKey)
    return (
      keyProblem(this.#caller.database, args.bytes, start, end) === undefined &&
      localMember?.buckets?.multiMasterOf(args.bytes, start, end) === undefined &&
      (partition === undefined || localMember!.partitionOf(args.bytes, start, end) === partition) &&
      sizeError(this.node, args) === undefined
    )
  }

  /**
   * Returns the error reply if a command that the script calls must be rejected. If only a Caskade limit forbids the
   * command, and Redis would have run it, this method throws instead, so that the script is rolled back.
   */
  #refusal(command: Command, args: CommandArguments): string | undefined {
    if (!hasArity(command, args.count)) return 'ERR Wrong number of args calling Redis command from script'
    if (command.flagNames.includes('noscript')) return 'ERR This Redis command is not allowed from script'
    if ((command.isWrite || command.publishes) && !this.#request.mayWrite)
      return 'ERR Write commands are not allowed from read-only scripts.'
    const refusal = this.#caller.refusal(command, args)
    if (refusal !== undefined && !refusedKey.test(refusal)) return refusal
    if (refusal === undefined) this.#recordKeys(command, args)
    const limit = refusal ?? sizeError(this.node, args) ?? this.#refusalInCluster(command, args)
    // A command that Caskade rejects but Redis would run normally aborts the script and rolls it back. The exception is
    // RANDOMKEY before the script's first write, whose error the script may catch. Nothing needs rolling back then, and
    // no script can rely on getting a particular key.
    const mayCatch = command.name === 'randomkey' && this.#record.writtenBytes === 0
    if (limit !== undefined && !this.needsTransaction && !mayCatch) limitReply(this.out, limit)
    return limit
  }

  #recordKeys(command: Command, args: CommandArguments): void {
    const { notes, sampler } = this.#recorders
    if (command.isWholeKeyspace === true) notes?.add('script', command.fullName.toUpperCase().replace('|', ' '))
    else if (sampler?.isOn === true) sampler.observe(command, args)
  }

  #refusalInCluster(command: Command, args: CommandArguments): string | undefined {
    if (this.#context.partition === undefined) return undefined
    if (this.#caller.isOnOneKey)
      return command.isWholeKeyspace === true
        ? `WRONGBUCKET ${command.name.toUpperCase()} uses all keys, but a script on a multi-master key can use no other: send it by itself`
        : undefined
    if (command.isWholeKeyspace === true && !listsAtLeader(this.node, command)) {
      const orOne = command.isWrite ? '' : ', or use a cluster with --partitions 1'
      return `ERR ${command.name.toUpperCase()} uses all keys, which a script cannot do in a cluster of several nodes: send it by itself${orOne}`
    }
    if (this.node.localMember!.partitionCount === 1) return undefined
    if ((baseStoreOf(this.#context.store) as PartitionStore).isSpanning === true) return undefined
    const missing = this.#missingKey(command, args)
    if (missing === undefined && command.usesOtherKeys?.(args) !== true) return undefined
    this.needsTransaction = true
    return `ERR Script attempted to access a non local key in a cluster node: pass '${args.printable(missing ?? 1, 128)}' in KEYS`
  }

  /** Returns the argument index of the first key that would have to be fetched from another partition. */
  #missingKey(command: Command, args: CommandArguments): number | undefined {
    if (command.firstKey === 0 && command.findKeys === undefined) return undefined
    const keys = this.#keys.reset(this.#caller, command, args)
    for (let i = 0; i < keys.keyCount; i++)
      if (!this.#hasKey(command, args, keys.argumentOf(i))) return keys.argumentOf(i)
    return undefined
  }

  /**
   * Returns whether a script in a cluster already has access to the key in argument `index`. That is so if the key is
   * in the partition that runs the script, or was fetched from another partition before the script started.
   */
  #hasKey(command: Command, called: CommandArguments, index: number): boolean {
    const { context, args, keyCount } = this.#request
    if (keyCount === 0) return false
    if (
      this.node.localMember!.partitionOf(called.bytes, called.start(index), called.end(index)) ===
      this.#context.partition
    )
      return true
    // The key is in another partition. Before the script started, only its declared keys were fetched from other
    // partitions, and only those in the database that the client has selected.
    const database = databaseOf(context.store)
    if (this.#caller.database !== database || (command.targetDatabase?.(called) ?? database) !== database) return false
    this.#declaredKeys ??= new Set(Array.from({ length: keyCount }, (_, i) => args.text(firstScriptKey + i)))
    return this.#declaredKeys.has(called.text(index))
  }
}
