import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { CommandDescription, KeyCommandFields, KeyCommandSpec, KeylessFields } from '../command.js'
import type { SessionHandlers } from '../sessions/session.js'

type Without<Fields> = { [Name in keyof Fields]?: undefined }

/** A command of a connection or of the server, or one over all keys. */
export interface SessionCommandSpec
  extends CommandDescription,
    KeylessFields,
    SessionHandlers,
    Without<KeyCommandFields> {
  subcommands?: readonly CommandSpec[]
}

/** What a command over keys does instead, with arguments that name no keys. */
export interface Variant
  extends Pick<SessionCommandSpec, 'flags' | 'actsAs' | 'aclChecks' | 'runAsync' | 'pollsChanges'> {
  applies(args: CommandArguments): boolean
}

/** A command over keys has `runInCluster` only to fetch its script from other nodes first. */
export type CommandSpec =
  | SessionCommandSpec
  | (KeyCommandSpec &
      Pick<SessionHandlers, 'runInCluster'> &
      Without<Omit<SessionCommandSpec, keyof KeyCommandSpec | 'runInCluster'>>)
