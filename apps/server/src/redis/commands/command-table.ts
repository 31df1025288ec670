import { lowerCase } from '../../keyspace/command-arguments.js'
import { permissionOfFlags } from '../acl-checks.js'
import { type Commands, numkeysFinder } from '../command.js'
import { CommandIndex } from '../command-index.js'
import type { ServerCommand } from '../sessions/session.js'
import { aclCommands } from './acl-commands.js'
import { backupCommands } from './backup-commands.js'
import { bitfieldCommands } from './bitfield-commands.js'
import { bitsCommands } from './bits-commands.js'
import { changeStreamVariants } from './change-stream-commands.js'
import { clientCommands } from './client/client-commands.js'
import { clusterCommands } from './cluster/cluster-commands.js'
import { groupCommands } from './collections/group-commands.js'
import { hashCommands } from './collections/hash-commands.js'
import { listCommands } from './collections/list-commands.js'
import { pendingCommands } from './collections/pending-commands.js'
import { setCommands } from './collections/set-commands.js'
import { sortCommands } from './collections/sort-commands.js'
import { sortedSetAlgebra } from './collections/sorted-set-algebra.js'
import { sortedSetCommands } from './collections/sorted-set-commands.js'
import { groupedCommand, keyCommand } from './collections/specs.js'
import { streamCommands } from './collections/stream-commands.js'
import { streamReads } from './collections/stream-reads.js'
import type { CommandSpec, Variant } from './command-spec.js'
import { connectionCommands } from './connection-commands.js'
import { dumpCommands } from './dump-commands.js'
import { expiryCommands } from './expiry-commands.js'
import { hyperloglogCommands } from './hyperloglog/hyperloglog-commands.js'
import { flushCommands } from './keyspace/flush-commands.js'
import { keyspaceCommands } from './keyspace/keyspace-commands.js'
import { withPartitionNote } from './keyspace/multi-partition-note.js'
import { channelCommands } from './pubsub/channel-commands.js'
import { publishCommands } from './pubsub/publish-commands.js'
import { subscribeCommands } from './pubsub/subscribe-commands.js'
import { scriptCommands } from './script-commands.js'
import { sentinelCommands } from './sentinel-commands.js'
import { serverCommands } from './server/server-commands.js'
import { stringsCommands } from './strings-commands.js'
import { transactionCommands } from './transaction-commands.js'
import { waitCommands } from './wait-commands.js'

/** ACL categories in the order in which Redis lists them. */
const categoryOrder = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'bitmap',
  'hyperloglog',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
]
  .concat(['connection', 'transaction', 'scripting'])
  .map((name) => `@${name}`)

/**
 * The initial shape of every command object. With a single hidden class, V8's property lookups stay monomorphic
 * whichever commands are used.
 */
class AllFields {
  name: unknown
  arity: unknown
  flags: unknown
  keys: unknown
  keyCountAt: unknown
  findKeys: unknown
  usesOtherKeys: unknown
  emitsOwnEvents: unknown
  usesPages: unknown
  joinsGroup: unknown
  joinsRun: unknown
  blocking: unknown
  keyFlags: unknown
  categories: unknown
  tips: unknown
  since: unknown
  complexity: unknown
  summary: unknown
  differs: unknown
  isSecret: unknown
  isSubscriptionCommand: unknown
  pollsChanges: unknown
  publishes: unknown
  keyPermissionOf: unknown
  actsAs: unknown
  aclChecks: unknown
  isForAllUsers: unknown
  isAudited: unknown
  recordSpec: unknown
  runOnKeys: unknown
  merge: unknown
  access: unknown
  isHeadOnly: unknown
  overwrites: unknown
  targetDatabase: unknown
  event: unknown
  keepsExpiry: unknown
  notifiesMiss: unknown
  script: unknown
  runInCluster: unknown
  run: unknown
  runWithoutSession: unknown
  sessionAclChecks: unknown
  runAsync: unknown
  isWholeKeyspace: unknown
  listedPrefix: unknown
  neverQueued: unknown
  subcommands: unknown
}

const variantOf = (command: ServerCommand, variant: Variant): ServerCommand & Variant =>
  Object.assign(new AllFields(), command, variant, {
    ...{ keys: undefined, findKeys: undefined, runOnKeys: undefined, blocking: undefined, firstKey: 0, lastKey: 0 },
    joinsGroup: undefined,
    joinsRun: undefined,
    isPlainCall: false,
    flagNames: variant.flags!.split(' '),
  })

/**
 * The table of all commands of this server, which every connection uses to look commands up by name.
 *
 * The constructor completes each command's definition with derived fields, such as its ACL categories, key positions
 * and `number`. The table does not change afterwards.
 */
export class CommandTable extends CommandIndex<ServerCommand> implements Commands<ServerCommand> {
  /** All commands and subcommands, indexed by `number`. */
  readonly numbered: readonly ServerCommand[]
  readonly #byFullName: ReadonlyMap<string, ServerCommand>

  constructor() {
    const numbered: ServerCommand[] = []
    const families: [group: string, category: string, specs: readonly CommandSpec[]][] = [
      ['string', '@string', stringsCommands],
      ['bitmap', '@bitmap', [...bitsCommands, ...bitfieldCommands]],
      ['hyperloglog', '@hyperloglog', hyperloglogCommands],
      ['hash', '@hash', hashCommands.map(groupedCommand)],
      ['list', '@list', listCommands.map(groupedCommand)],
      ['set', '@set', setCommands.map(groupedCommand)],
      ['sorted-set', '@sortedset', [...sortedSetCommands.map(groupedCommand), ...sortedSetAlgebra.map(keyCommand)]],
      ['generic', '@keyspace', expiryCommands],
      ['generic', '@keyspace', keyspaceCommands.map(withPartitionNote)],
      ['generic', '@keyspace', dumpCommands(() => this).map(keyCommand)],
      ['generic', '@keyspace', flushCommands.map(withPartitionNote)],
      ['connection', '@connection', connectionCommands],
      ['connection', '@connection', waitCommands],
      ['pubsub', '@pubsub', [...publishCommands, ...subscribeCommands, ...channelCommands]],
      [
        'stream',
        '@stream',
        [
          ...streamCommands.map(groupedCommand),
          ...[...streamReads, ...pendingCommands].map(keyCommand),
          ...groupCommands,
        ],
      ],
      ['generic', '', sortCommands.map(keyCommand)],
      ['server', '', serverCommands],
      ['server', '', backupCommands],
      ['server', '', aclCommands],
      ['server', '', sentinelCommands],
      ['transactions', '@transaction', transactionCommands],
      ['scripting', '@scripting', scriptCommands],
      ['cluster', '', clusterCommands],
      ['caskade', '', clientCommands],
    ]
    const register = (spec: CommandSpec, parent: string, group: string, category: string): ServerCommand => {
      const flagNames = spec.flags?.split(' ') ?? []
      const has = (flag: string) => flagNames.includes(flag)
      const [firstKey, lastKey, keyStep] = spec.keys ?? [0, 0, 0]
      const number = numbered.length
      const categories = new Set([
        ...(spec.subcommands !== undefined && spec.name !== 'command' ? [] : (spec.categories ?? category).split(' ')),
        ...(has('readonly') && spec.script === undefined ? ['@read'] : []),
        ...(has('write') ? ['@write'] : []),
        ...(has('admin') ? ['@admin', '@dangerous'] : []),
        ...(has('blocking') ? ['@blocking'] : []),
        has('fast') ? '@fast' : '@slow',
      ])
      const command: ServerCommand & { children: ServerCommand['children']; variant: ServerCommand['variant'] } =
        Object.assign(new AllFields(), spec, {
          run: spec.run ?? spec.runWithoutSession,
          number,
          fullName: parent + spec.name,
          group,
          flagNames,
          aclCategories: categoryOrder.filter((name) => categories.has(name)),
          isWrite: has('write') || spec.script?.writes === true,
          isPlainRead: has('readonly') && spec.script === undefined && spec.name !== 'dump',
          isFast: has('fast'),
          isPlainCall:
            spec.runOnKeys !== undefined &&
            firstKey > 0 &&
            !has('noscript') &&
            (spec.findKeys ?? spec.keyCountAt ?? spec.usesOtherKeys ?? spec.targetDatabase ?? spec.recordSpec) ===
              undefined,
          needsAuth: !has('no_auth'),
          needsPermission: !has('no_auth') && spec.isForAllUsers !== true,
          keyPermissions: (spec.keyFlags ?? []).map(permissionOfFlags),
          firstKey,
          lastKey,
          keyStep,
          findKeys: spec.keyCountAt === undefined ? spec.findKeys : numkeysFinder(firstKey, spec.keyCountAt),
          children: undefined,
          variant: undefined,
        })
      numbered.push(command)
      const variant = changeStreamVariants[command.fullName]
      command.variant = variant && variantOf(command, variant)
      if (spec.subcommands !== undefined) {
        const children = spec.subcommands.map((sub) =>
          register(sub, `${spec.name}|`, group, spec.categories ?? category),
        )
        command.children = new CommandIndex(children, lowerCase)
      }
      return command
    }
    super(
      families.flatMap(([group, category, specs]) => specs.map((spec) => register(spec, '', group, category))),
      lowerCase,
    )
    this.numbered = numbered
    this.#byFullName = new Map(numbered.map((command) => [command.fullName, command]))
  }

  /** Finds a command by its full lower-case name, such as `client|list`. */
  named(fullName: string): ServerCommand | undefined {
    return this.#byFullName.get(fullName)
  }
}
