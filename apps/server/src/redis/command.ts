import type { CommandStore } from '@caskade/cluster'
import type { CollectionType, RecordLoader } from '@caskade/engine'
import type { MultiMasterBucket } from '../keyspace/bucket-table.js'
import type { CommandArguments } from '../keyspace/command-arguments.js'
import type { ConditionalWrite } from '../routing/multi-master/conditions/conditional-write-format.js'
import type { FetchedKey } from '../routing/multi-master/fetched-store.js'
import type { QuorumAccess, QuorumOptions } from '../routing/multi-master/quorum-run.js'
import type { AclCheck } from './acl-checks.js'
import type { CommandContext, KeylessContext, ScriptKind } from './command-context.js'
import type { CommandIndex } from './command-index.js'
import { readInteger } from './integer-text.js'
import type { ReplyWriter } from './reply-writer.js'

export type Reply = (out: ReplyWriter) => void

/** Thrown by a command that has had no effect, and must run again after other clients have been served. */
export const postponed = Symbol('postponed')

/** The metadata of a command: what COMMAND reports, where its keys are, and which permissions it needs. */
export interface CommandDescription {
  /** The command name, in lower case. */
  name: string
  /** Number of arguments, including the name. A negative value -N means at least N. */
  arity: number
  /** Redis command flags, separated by spaces. */
  flags?: string
  keys?: KeyArguments
  /** Index of the `numkeys` argument, which gives the number of keys that follow it. */
  keyCountAt?: number
  /**
   * Returns the argument indexes of the keys, for commands that `keys` and `keyCountAt` cannot describe. Must accept
   * invalid arguments: only their count has been checked.
   */
  findKeys?: (args: CommandArguments) => number[]
  /** Redis key flags, such as `RW access update`: one entry for all keys, or one per key. */
  keyFlags?: readonly string[]
  /** ACL categories that do not follow from the flags. */
  categories?: string
  tips?: string
  since: string
  complexity: string
  summary: string
  /** How the command differs from Redis, as Markdown for docs/reference/resp.md. */
  differs?: string
  /** Whether the slow log and MONITOR must redact argument `index`. */
  isSecret?: (index: number, args: CommandArguments) => boolean
  /** Set for SUBSCRIBE and similar commands, which confirm each channel or pattern even after CLIENT REPLY OFF. */
  isSubscriptionCommand?: boolean
  /**
   * Whether the command long-polls for changes, so that the slow log must ignore its waiting time. Implied by
   * `blocking`.
   */
  pollsChanges?: boolean
  /** Whether the command publishes a pub/sub message, as PUBLISH and SPUBLISH do. */
  publishes?: boolean
  /** Returns the `keyPermission` that the key in argument `index` needs. Overrides `keyFlags`. */
  keyPermissionOf?: (args: CommandArguments, index: number) => number
  /**
   * The Redis commands whose work this Caskade command always does. An ACL rule that revokes one of them also revokes
   * this command.
   */
  actsAs?: readonly string[]
  /** Returns the ACL checks that are needed besides those for `keys`: key ranges, channels and other commands. */
  aclChecks?: (args: CommandArguments) => readonly AclCheck[]
  /** Whether every authenticated user may run the command. */
  isForAllUsers?: boolean
  /** Whether to log who ran the command. Set for commands that change the server or all keys. */
  isAudited?: boolean
}

/** The key positions among the arguments: the first, the last (-1 for the last argument) and the step. */
type KeyArguments = readonly [first: number, last: number, step: number]

/**
 * How to merge the replies of a command that was split across partitions: add the integers (`sum`), or combine the
 * array elements in key order (`list`).
 */
export type Merge = 'sum' | 'list'

/**
 * The keyspace event for a command's puts. `expire` becomes `persist` for a record without an expiry. `rename` and
 * `move` each become two events, `…_from` and `…_to`.
 */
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

/**
 * How a command uses its keys in multi-master buckets. Besides those of `QuorumAccess`, there are two kinds of
 * conditional writes, which have one key and run at its leader:
 *
 * - `conditional`: whether it writes, or its reply, depends on the old value.
 * - `modify`: the new value is computed from the old one.
 */
export type BucketAccess = QuorumAccess | 'conditional' | 'modify'

/** The parts of a node that CASKADE.READ and CASKADE.WRITE use in a multi-master bucket. */
export interface QuorumNode {
  readonly notifications: {
    observe<T>(store: CommandStore, run: (store: CommandStore) => T, cause?: Omit<QueuedCommand, 'database'>): T
  }
}

/** Derives from the arguments of CASKADE.READ or CASKADE.WRITE how to route the command in a cluster. */
export interface RecordCommandSpec {
  writes(args: CommandArguments): boolean
  /** Whether the command overwrites its first key without reading it. */
  isBlind(args: CommandArguments): boolean
  /**
   * Returns the minimum partition version that a replica must have to serve this single-key read, or `undefined` if
   * only the leader may serve it.
   */
  versionNeeded(args: CommandArguments): number | undefined
  /**
   * Whether the reply must also carry a partition version, which the client sends with later reads to get `session`
   * consistency.
   */
  repliesWithVersion(args: CommandArguments): boolean
  /**
   * Preloads the records that the command will read. Replaces the default, `loadCommand`, for a command that reads only
   * some of its keys.
   */
  load?(loader: RecordLoader, args: CommandArguments): Promise<unknown> | undefined
  /**
   * For a single key of a multi-master bucket: returns how to read and write it, or else the write that its leader must
   * run. Throws if the command is invalid there.
   */
  inBucket(
    args: CommandArguments,
    bucket: MultiMasterBucket,
    hasOneOrder: boolean,
  ): QuorumOptions | Omit<ConditionalWrite, 'key'>
  /** The command's `QuorumRequest.body`. */
  runOnFetched(
    node: QuorumNode,
    command: Command,
    store: CommandStore,
    args: CommandArguments,
    clock: () => number,
  ): boolean
  /** Writes the reply, once the key has been read or written. */
  replyFrom(fetched: FetchedKey, out: ReplyWriter, offsetMs: number): void
}

/** Argument index of a script's first key. The preceding argument is the number of keys. */
export const firstScriptKey = 3

/** Describes the collection type and timeout that a blocking command waits for. */
export interface BlockingSpec {
  readonly type: CollectionType
  /**
   * Number of leading keys on which the command blocks, for a command such as BLMOVE that does not wait for its
   * destination key. By default the command blocks on all its keys.
   */
  readonly keyCount?: number
  /** Returns the index of the argument that names the consumer group, if there is one. The consumer's name follows it. */
  groupAt?(args: CommandArguments): number | undefined
  /**
   * Returns the timeout, which may be `Infinity`, or `undefined` if these arguments do not make the command block. For
   * a command such as BLPOP, this method must validate all arguments and throw if one is invalid. In a cluster, the
   * command's handler may never run while the keys are empty, so it cannot be relied on to report the error.
   */
  timeoutMs(args: CommandArguments): number | undefined
}

export interface KeyCommandFields {
  /** Runs the command completely and writes one reply. */
  runOnKeys: (context: CommandContext, args: CommandArguments, out: ReplyWriter) => void
  /** If set, the command may be split across partitions, and this field says how to merge the replies. */
  merge?: Merge
  /**
   * How a write uses its records in a multi-master bucket. If it is absent or returns `undefined`, such buckets reject
   * the command.
   */
  access?: BucketAccess | ((args: CommandArguments) => BucketAccess | undefined)
  /** Whether a read or deletion uses only the tag and expiry of its records, so that a multi-master bucket fetches no values. */
  isHeadOnly?: boolean
  /**
   * Whether the command overwrites its keys without reading them. By default, this is true for keys whose `keyFlags`
   * are `OW update`.
   */
  overwrites?: (args: CommandArguments) => boolean
  /** Returns the database to which the command writes its last key, if the arguments name one. */
  targetDatabase?: (args: CommandArguments) => number | undefined
  /**
   * The keyspace event for the command's puts. The default is `set`, followed by `expire` if the record gets an expiry.
   */
  event?: PutEvent
  /** Whether the command reads keys that are not among its arguments. */
  usesOtherKeys?: (args: CommandArguments) => boolean
  /** Whether the command emits all its keyspace events itself, through `recordEvent`. */
  emitsOwnEvents?: boolean
  /** Whether the command works on collections, which are stored in B-tree pages. */
  usesPages?: boolean
  /**
   * Whether the command can leave its collection changes to a `WriteGroup`, which coalesces the writes of consecutive
   * commands.
   */
  joinsGroup?: boolean
  /** Set for GET, SET, SETEX and PSETEX, which run together in a pipeline. See resp/string-run.ts. */
  joinsRun?: boolean
  /** Set for blocking commands. Their `runOnKeys` never waits, and replies null if there is no data. */
  blocking?: BlockingSpec
  /** Whether the command's put keeps the record's existing expiry, and therefore emits no `expire` event. */
  keepsExpiry?: (args: CommandArguments) => boolean
  /** Whether this write command emits the `keymiss` event for a missing key, as reads do. */
  notifiesMiss?: boolean
  /** Routing rules, set only for CASKADE.READ and CASKADE.WRITE. */
  recordSpec?: RecordCommandSpec
  /** Set for commands that run a script. Their `numkeys` argument determines which arguments are keys. */
  script?: ScriptKind
}

/**
 * The definition of a command with keys. Its handler may use only the keys that this definition declares, and has no
 * access to the connection or the server.
 */
export interface KeyCommandSpec extends CommandDescription, KeyCommandFields {
  keys: KeyArguments
}

export interface KeylessFields {
  /**
   * Handler of a keyless command that needs no connection, so a leader or the worker thread for offloaded commands can
   * run it.
   */
  runWithoutSession?: (context: KeylessContext, args: CommandArguments, out: ReplyWriter) => void
  /**
   * Whether the command works on the whole keyspace, as KEYS does. A cluster with several partitions cannot run such a
   * command in a transaction.
   */
  isWholeKeyspace?: boolean
  /** For such a command with a pattern: the prefix that all matching keys share. */
  listedPrefix?: (args: CommandArguments) => Uint8Array
}

/**
 * Documentation note (`CommandDescription.differs`) for commands that, unlike in Redis, rewrite the entire value to
 * change a part of it.
 */
export const writesWholeValue = 'rewrites the whole value: O(N) in its length'

/** An entry of the command table, without the handlers that need a connection. */
export interface Command extends CommandDescription, Partial<KeyCommandFields>, KeylessFields {
  /** The command's index in `Commands.numbered` and in the statistics. */
  readonly number: number
  /** The name, including the parent of a subcommand, such as `client|list`. */
  readonly fullName: string
  readonly group: string
  readonly flagNames: readonly string[]
  readonly aclCategories: readonly string[]
  readonly isWrite: boolean
  /**
   * Whether the data that the command reads is only sent to the client, and never stored again. Such a read may skip
   * checksums that were verified before: see the engine's plain-reads.ts. False for DUMP, whose reply puts a new
   * checksum on the data.
   */
  readonly isPlainRead: boolean
  readonly isFast: boolean
  /** Whether scripts may call the command, and its keys are just `firstKey` to `lastKey`, in the selected database. */
  readonly isPlainCall: boolean
  readonly needsAuth: boolean
  readonly needsPermission: boolean
  /** The `keyPermission` bits for each entry of `keyFlags`. */
  readonly keyPermissions: readonly number[]
  readonly firstKey: number
  readonly lastKey: number
  readonly keyStep: number
  readonly children: CommandIndex<this> | undefined
  /**
   * An alternative command table entry, which is used instead of this entry when its `applies` accepts the arguments.
   * Both entries have the same name and command number.
   */
  readonly variant: (this & { applies(args: CommandArguments): boolean }) | undefined
}

export interface QueuedCommand {
  command: Command
  args: CommandArguments
  database: number
}

/** The server's command table. */
export interface Commands<Entry extends Command = Command> extends CommandIndex<Entry> {
  /** Commands and subcommands, indexed by `number`. */
  readonly numbered: readonly Entry[]
  /** Finds a command by its full name, in lower case. */
  named(fullName: string): Entry | undefined
}

/** Returns the command or subcommand that the arguments name. */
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

/** Returns the indexes of the arguments that are keys. */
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

/** Creates `findKeys` for a command with `keyCountAt`. If `numkeys` is invalid, only `firstKey` is found. */
export const numkeysFinder =
  (firstKey: number, keyCountAt: number) =>
  (args: CommandArguments): number[] => {
    const count = readInteger(args.bytes, args.start(keyCountAt), args.end(keyCountAt))
    const found = firstKey === 0 ? [] : [firstKey]
    for (let i = 1; i <= count && keyCountAt + count < args.count; i++) found.push(keyCountAt + i)
    return found
  }

/** Returns a script's `numkeys` argument, or NaN if it is invalid. */
export function scriptKeyCount(args: CommandArguments): number {
  const count = readInteger(args.bytes, args.start(firstScriptKey - 1), args.end(firstScriptKey - 1))
  return count >= 0 && count <= args.count - firstScriptKey ? count : Number.NaN
}

function scriptKeyIndexes(args: CommandArguments): number[] {
  const found: number[] = []
  for (let i = 0, count = scriptKeyCount(args); i < count; i++) found.push(firstScriptKey + i)
  return found
}
