import type { CommandStore } from '@caskade/cluster'
import type { CollectionType, RecordLoader } from '@caskade/engine'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { QuorumAccess, QuorumRequest } from '../routing/buckets/quorum-run.js'
import type { Router } from '../routing/router.js'
import type { AclCheck } from './acl-checks.js'
import type { CommandContext, KeylessContext, ScriptKind } from './command-context.js'
import type { CommandIndex } from './command-index.js'
import type { EventLog } from './error-replies.js'
import { readInteger } from './integer-text.js'
import type { ReplyWriter } from './reply-writer.js'

export type Reply = (out: ReplyWriter) => void

/** A command throws it if it has had no effect, and is to run again after others were served. */
export const postponed = Symbol('postponed')

export interface CommandDescription {
  /** Lower case. */
  name: string
  /** Number of arguments, the name included; negative: at least so many. */
  arity: number
  /** Redis's command flags, separated by blanks. */
  flags?: string
  keys?: KeyArguments
  /** More keys follow this argument, which tells their number. */
  keyCountAt?: number
  /** In place of both: the arguments that are keys. They may be wrong, but for their number. */
  findKeys?: (args: CommandArguments) => number[]
  /** How keys are used: one entry for all keys, or one for each. */
  keyFlags?: readonly string[]
  /** ACL categories that do not follow from the flags. */
  categories?: string
  tips?: string
  since: string
  complexity: string
  summary: string
  /** How it differs from Redis, as Markdown for docs/server/resp.md. */
  differs?: string
  /** The slow log and MONITOR hide such an argument. */
  isSecret?: (index: number, args: CommandArguments) => boolean
  /** SUBSCRIBE and the like. They confirm each name, also after CLIENT REPLY OFF. */
  isSubscriptionCommand?: boolean
  /** The command waits for changes at the client's request, so the slow log ignores the wait. Implied by `blocking`. */
  pollsChanges?: boolean
  /** PUBLISH and SPUBLISH. */
  publishes?: boolean
  /** In place of `keyFlags`: the `keyPermission` that the key in argument `index` needs. */
  keyPermissionOf?: (args: CommandArguments, index: number) => number
  /** Of our own commands: those of Redis whose work it always does. A rule that takes one away takes this one too. */
  actsAs?: readonly string[]
  /** What a user needs rights for besides `keys`: ranges of keys, channels, and other commands. */
  aclChecks?: (args: CommandArguments) => readonly AclCheck[]
  /** Every user may run it after a login. */
  isForAllUsers?: boolean
  /** It changes the server or all keys, so the log tells who has run it. */
  isAudited?: boolean
}

/** Which arguments are keys: the first, the last (-1: the last argument) and the step. */
type KeyArguments = readonly [first: number, last: number, step: number]

/** How the replies of the parts of a command become one: the sum of integers, or the elements of arrays in key order. */
export type Merge = 'sum' | 'list'

/** `expire` becomes `persist` for a record without an expiry. `rename` and `move` become two events, `…_from` and `…_to`. */
export type PutEvent =
  | 'incrby'
  | 'incrbyfloat'
  | 'append'
  | 'setrange'
  | 'setbit'
  | 'pfadd'
  | 'expire'
  | 'copy_to'
  | 'restore'
  | 'rename'
  | 'move'

/** What the client's commands use of their node in a multi-master bucket. */
export interface QuorumNode extends EventLog, Pick<CommandContext, 'clock'> {
  readonly router: Pick<Router, 'multiMasterOf'>
  readonly notifications: {
    observe<T>(store: CommandStore, run: (store: CommandStore) => T, cause?: Omit<QueuedCommand, 'database'>): T
  }
}

/** What the arguments of a command of the client say about its way in a cluster. */
export interface RecordCommandSpec {
  writes(args: CommandArguments): boolean
  /** Whether it overwrites its first key without reading it. */
  isBlind(args: CommandArguments): boolean
  /** For a read of one key: up to which version a copy must have the partition to answer. `undefined`: only the leader may. */
  versionNeeded(args: CommandArguments): number | undefined
  /** Whether its reply is paired with the version up to which the client has then seen the partition. */
  repliesWithVersion(args: CommandArguments): boolean
  /** In place of `loadCommand`, if it reads only some of its keys. */
  load?(loader: RecordLoader, args: CommandArguments): Promise<unknown> | undefined
  /** In a multi-master bucket. `undefined`: it is refused, and `respond` has been called. */
  quorumRequest(
    node: QuorumNode,
    command: Command,
    args: CommandArguments,
    respond: (reply: Reply) => void,
  ): QuorumRequest | undefined
}

/** The argument before it tells how many keys a script has. */
export const firstScriptKey = 3

/** What a blocking command waits for. */
export interface BlockingSpec {
  readonly type: CollectionType
  /** Only so many of its keys are waited for. Default: all. */
  readonly keyCount?: number
  /**
   * It may be infinity. `undefined`: with these arguments it does not wait. A pop must throw for any invalid argument, because
   * in a cluster it may not run while its keys are empty.
   */
  timeoutMs(args: CommandArguments): number | undefined
}

export interface KeyCommandFields {
  /** Runs the command completely and writes one reply. */
  runOnKeys: (context: CommandContext, args: CommandArguments, out: ReplyWriter) => void
  /** Over several partitions it may run in parts, whose replies become one in this way. */
  merge?: Merge
  /** Of a command that writes. Absent or `undefined`: its result is only right if a leader orders all commands. */
  access?: QuorumAccess | ((args: CommandArguments) => QuorumAccess | undefined)
  /** Whether it never looks at the records that it overwrites. Absent: if their `keyFlags` are `OW update`. */
  overwrites?: (args: CommandArguments) => boolean
  /** The database to which it writes its last key, if its arguments name one. */
  targetDatabase?: (args: CommandArguments) => number | undefined
  /** The keyspace event of its puts. Default: `set`, and `expire` if the record gets an expiry. */
  event?: PutEvent
  /** Whether it reads keys that are not among its arguments. */
  usesOtherKeys?: (args: CommandArguments) => boolean
  /** It has no other events than those that it gives to `recordEvent`. */
  emitsOwnEvents?: boolean
  /** It is a command over collections. */
  usesPages?: boolean
  /** In a write group, it leaves the writing of its collections to the group. */
  joinsGroup?: boolean
  /** Of a blocking command. Its `runOnKeys` never waits, and answers null if there is nothing. */
  blocking?: BlockingSpec
  /** Whether its put keeps the expiry of the record, which is no event. */
  keepsExpiry?: (args: CommandArguments) => boolean
  /** Although it writes, a missing key is the event `keymiss`. */
  notifiesMiss?: boolean
  /** Of CASKADE.READ and CASKADE.WRITE. */
  recordSpec?: RecordCommandSpec
  /** It runs a script. Its arguments tell which of them are keys. */
  script?: ScriptKind
}

/** A command over keys. It uses no other keys than `keys` says, and nothing of its connection or its server. */
export interface KeyCommandSpec extends CommandDescription, KeyCommandFields {
  keys: KeyArguments
}

export interface KeylessFields {
  /** Body of a command without keys that needs no connection, so a leader or the thread for large commands can run it. */
  runWithoutSession?: (context: KeylessContext, args: CommandArguments, out: ReplyWriter) => void
  /** The command uses all records of this node, so a cluster with several partitions cannot run it in a transaction. */
  isWholeKeyspace?: boolean
}

/** For `differs`. */
export const writesWholeValue = 'rewrites the whole value: O(N) in its length'

/** An entry of the command table, without the handlers that need a connection. */
export interface Command extends CommandDescription, Partial<KeyCommandFields>, KeylessFields {
  /** Index into the statistics. */
  readonly number: number
  /** `client|list` for a subcommand. */
  readonly fullName: string
  readonly group: string
  readonly flagNames: readonly string[]
  readonly aclCategories: readonly string[]
  readonly isWrite: boolean
  /** What it reads goes to the client only: see plain-reads.ts of the engine. Not so with DUMP, which adds a checksum. */
  readonly isPlainRead: boolean
  readonly isFast: boolean
  readonly needsAuth: boolean
  readonly needsPermission: boolean
  /** Of `keyPermission`, for each of `keyFlags`. */
  readonly keyPermissions: readonly number[]
  readonly firstKey: number
  readonly lastKey: number
  readonly keyStep: number
  readonly children: CommandIndex<this> | undefined
  /** Replaces the command for certain arguments. It has the same name and number. */
  readonly variant: (this & { applies(args: CommandArguments): boolean }) | undefined
}

export interface QueuedCommand {
  command: Command
  args: CommandArguments
  database: number
}

/** All commands of the server. */
export interface Commands<Entry extends Command = Command> extends CommandIndex<Entry> {
  /** Commands and subcommands, indexed by `number`. */
  readonly numbered: readonly Entry[]
  /** Finds a command by its full name, in lower case. */
  named(fullName: string): Entry | undefined
}

/** The command or subcommand that the arguments name. */
export function findCommand<Entry extends Command>(
  { commands }: { readonly commands: Commands<Entry> },
  args: CommandArguments,
  command: Entry | undefined = commands.find(args.bytes, args.start(0), args.end(0)),
): Entry | undefined {
  if (command?.variant?.applies(args) === true) return command.variant
  if (command?.children === undefined || args.count === 1) return command
  return command.children.find(args.bytes, args.start(1), args.end(1))
}

export const hasArity = ({ arity }: Command, count: number): boolean => (arity > 0 ? count === arity : count >= -arity)

/** Which arguments are keys. */
export function keyIndexes(command: Command, args: CommandArguments): number[] {
  if (command.script !== undefined) return scriptKeyIndexes(args)
  if (command.findKeys !== undefined) return command.findKeys(args)
  const { count } = args
  const { firstKey, lastKey, keyStep } = command
  if (firstKey === 0) return []
  const last = lastKey < 0 ? count + lastKey : lastKey
  const found: number[] = []
  for (let i = firstKey; i <= last && i < count; i += keyStep) found.push(i)
  return found
}

/** For a command with `keyCountAt`. With a wrong number it has only the keys before that. */
export const numkeysFinder =
  (firstKey: number, keyCountAt: number) =>
  (args: CommandArguments): number[] => {
    const count = readInteger(args.bytes, args.start(keyCountAt), args.end(keyCountAt))
    const found = firstKey === 0 ? [] : [firstKey]
    for (let i = 1; i <= count && keyCountAt + count < args.count; i++) found.push(keyCountAt + i)
    return found
  }

/** NaN if the number is wrong. */
export function scriptKeyCount(args: CommandArguments): number {
  const count = readInteger(args.bytes, args.start(firstScriptKey - 1), args.end(firstScriptKey - 1))
  return count >= 0 && count <= args.count - firstScriptKey ? count : Number.NaN
}

function scriptKeyIndexes(args: CommandArguments): number[] {
  const found: number[] = []
  for (let i = 0, count = scriptKeyCount(args); i < count; i++) found.push(firstScriptKey + i)
  return found
}
