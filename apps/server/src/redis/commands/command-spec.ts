import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { CommandDescription, KeyCommandFields, KeyCommandSpec, KeylessFields } from '../command.js'
import type { SessionHandlers } from '../sessions/session.js'

type Without<Fields> = { [Name in keyof Fields]?: undefined }

/** A command that acts on a connection, the server or the entire keyspace, rather than on named keys. */
export interface SessionCommandSpec
  extends CommandDescription,
    KeylessFields,
    SessionHandlers,
    Without<KeyCommandFields> {
  subcommands?: readonly CommandSpec[]
}

/**
 * An alternative implementation of a key command, used when its arguments name something other than keys, such as
 * change streams.
 */
export interface Variant
  extends Pick<SessionCommandSpec, 'flags' | 'actsAs' | 'aclChecks' | 'runAsync' | 'pollsChanges'> {
  applies(args: CommandArguments): boolean
}

/**
 * The definition of any command. A command with keys normally has no `runInCluster` handler. Script commands are the
 * exception, because they may first have to fetch the script from other nodes.
 */
export type CommandSpec =
  | SessionCommandSpec
  | (KeyCommandSpec &
      Pick<SessionHandlers, 'runInCluster'> &
      Without<Omit<SessionCommandSpec, keyof KeyCommandSpec | 'runInCluster'>>)
