import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { noAclChecks, readsAllKeys } from '../acl-checks.js'
import type { Origin } from '../users/access-log.js'
import { type Denial, denialReply, type User } from '../users/user.js'
import { clientLine } from './client-line.js'
import type { ServerCommand, Session } from './session.js'

/* The rights of Redis connections and scripts. */

const subscribeCommandNames = { channel: 'subscribe', pattern: 'psubscribe', shard: 'ssubscribe' } as const

export const originOf = (session: Session): Origin => ({
  context: session.id === 0 ? 'lua' : session.transaction === undefined ? 'toplevel' : 'multi',
  address: session.link.address,
  describe: () => clientLine(session),
})

/** Why the user may not run the command, which has the right number of arguments, on this connection. */
export function denialOf(
  user: User,
  session: Session,
  command: ServerCommand,
  args: CommandArguments,
): Denial | undefined {
  if (!command.needsPermission) return undefined
  return user.denial(
    command,
    command.aclChecks?.(args) ?? command.sessionAclChecks?.(args, session) ?? noAclChecks,
    args,
  )
}

/** Rights may have changed since the commands were queued. */
function queuedDenial(session: Session): Denial | undefined {
  for (const { command, args } of session.transaction?.queue ?? []) {
    const denial = denialOf(session.user, session, command, args)
    if (denial !== undefined) return denial
  }
  return undefined
}

/** The error if the user of the connection may not run the command now. */
export function aclRefusal(
  session: Session,
  command: ServerCommand,
  args: CommandArguments,
  isLogged: boolean,
): string | undefined {
  const denial =
    denialOf(session.user, session, command, args) ?? (command.name === 'exec' ? queuedDenial(session) : undefined)
  if (denial === undefined) return undefined
  // For the line of the client in the log.
  session.lastCommand = command
  if (isLogged) session.node.users.log.refused(session.user.name, denial, originOf(session))
  return denialReply(session.user, denial)
}

/** Whether the connection gets, or waits for, something that its user may not see. */
function exceedsPermissions(session: Session): boolean {
  const { user, runningRead, subscriber, node } = session
  if (!user.isRestricted) return false
  if (session.isMonitor && user.denial(node.commands.named('monitor')!, readsAllKeys()) !== undefined) return true
  if (runningRead !== undefined && denialOf(user, session, runningRead.command, runningRead.args) !== undefined)
    return true
  return Object.entries(subscriber?.names ?? {}).some(([kind, names]) => {
    const command = node.commands.named(subscribeCommandNames[kind as keyof typeof subscribeCommandNames])!
    const checkKind = kind === 'pattern' ? 'pattern' : 'channel'
    return [...names].some((name) => user.denial(command, [{ kind: checkKind, name: Buffer.from(name, 'latin1') }]))
  })
}

/** After a change of users: closes the connections that have lost a right which they use, or their user. */
export function closeForbidden(sessions: Iterable<Session>, locked: ReadonlySet<User>): void {
  for (const session of [...sessions]) {
    const isLocked = session.authenticated && locked.has(session.user)
    // The one that makes the change gets its reply. It can switch its own user on again.
    if (isLocked && session.changesUsers) session.closeAfterReply ||= session.user.isDeleted
    else if (isLocked || exceedsPermissions(session)) session.link.kill()
  }
}
