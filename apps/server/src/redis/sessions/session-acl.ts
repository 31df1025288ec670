import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { type AclCheck, noAclChecks, readsAllKeys } from '../acl-checks.js'
import type { Origin } from '../users/access-log.js'
import { type Denial, denialReply, type User } from '../users/user.js'
import { clientLine } from './client-line.js'
import type { ServerCommand, Session } from './session.js'

/* ACL enforcement for Redis connections and scripts. */

const subscribeCommandNames = { channel: 'subscribe', pattern: 'psubscribe', shard: 'ssubscribe' } as const

export const originOf = (session: Session): Origin => ({
  context: session.id === 0 ? 'lua' : session.transaction === undefined ? 'toplevel' : 'multi',
  address: session.link.address,
  describe: () => clientLine(session),
})

/**
 * Returns the ACL denial if `user` may not run the command on this connection. The argument count must already have
 * been checked.
 */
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

/** Returns the error reply if the connection's user lacks the permission for a result that an earlier command began to collect. */
export function resultRefusal({ user, node }: Session, fullName: string, check: AclCheck): string | undefined {
  const denial = user.isRestricted ? user.denial(node.commands.named(fullName)!, [check]) : undefined
  return denial && denialReply(user, denial)
}

/** Checks the queued commands again at EXEC, because permissions may have changed since they were queued. */
function queuedDenial(session: Session): Denial | undefined {
  for (const { command, args } of session.transaction?.queue ?? []) {
    const denial = denialOf(session.user, session, command, args)
    if (denial !== undefined) return denial
  }
  return undefined
}

/** Returns the error reply if the connection's user may not run the command. Logs the denial if `isLogged`. */
export function aclRefusal(
  session: Session,
  command: ServerCommand,
  args: CommandArguments,
  isLogged: boolean,
): string | undefined {
  const denial =
    denialOf(session.user, session, command, args) ?? (command.name === 'exec' ? queuedDenial(session) : undefined)
  if (denial === undefined) return undefined
  // The ACL log entry includes the client's CLIENT LIST line, which must show this command.
  session.lastCommand = command
  if (isLogged) session.node.users.log.refused(session.user.name, denial, originOf(session))
  return denialReply(session.user, denial)
}

/** Whether the connection is monitoring, subscribed to or waiting for data that its user may not see. */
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

/**
 * Call after users have changed. Closes the connections whose user is in `locked` (deleted or disabled), or has lost a
 * permission that the connection is using.
 */
export function closeForbidden(sessions: Iterable<Session>, locked: ReadonlySet<User>): void {
  for (const session of [...sessions]) {
    const isLocked = session.authenticated && locked.has(session.user)
    // A connection that has just disabled or deleted its own user still gets the reply to that command. If the user was
    // deleted, the connection is then closed. If the user was only disabled, the connection stays open, so that it can
    // enable the user again.
    if (isLocked && session.changesUsers) session.closeAfterReply ||= session.user.isDeleted
    else if (isLocked || exceedsPermissions(session)) session.link.kill()
  }
}
