import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { type Command, hasArity } from '../command.js'
import { keyRefusal } from '../command-request.js'
import { wrongArity } from '../error-replies.js'
import type { ServerCommand, Session } from './session.js'
import { aclRefusal } from './session-acl.js'
import { closureRefusal } from './session-closure.js'

const dataFreeCommands =
  /^(?:auth|hello|quit|reset|select|discard|info|cluster\|myid|(?:client|command|config|sentinel)(?:\|.*)?)$/
const noAuth = 'NOAUTH Authentication required.'

/**
 * Returns the error reply if the command must not run. An ACL denial is logged only if `isFinal`; pass false if a
 * rejected command will be checked again.
 */
export function commandRefusal(
  session: Session,
  command: ServerCommand,
  args: CommandArguments,
  isFinal = true,
): string | undefined {
  if (!hasArity(command, args.count)) return wrongArity(command.fullName)
  if (command.needsAuth && !session.authenticated) return noAuth
  const forbidden = session.user.isRestricted ? aclRefusal(session, command, args, isFinal) : undefined
  if (forbidden !== undefined) return forbidden
  const { refusal } = session.node.config
  if (refusal !== undefined && !dataFreeCommands.test(command.fullName)) return refusal
  const closed = session.loadingId === session.node.gate.id ? undefined : closureRefusal(session, command)
  if (closed !== undefined) return closed
  const subscriberError = session.isSubscribed ? subscriberRefusal(session, command) : undefined
  if (subscriberError !== undefined) return subscriberError
  return keyRefusal(session, command, args)
}

/** Whether `commandRefusal` can now object only to a command's arity and keys. */
export const refusesOnlyKeys = ({ authenticated, user, node, loadingId, isSubscribed }: Session): boolean =>
  authenticated &&
  !user.isRestricted &&
  node.config.refusal === undefined &&
  loadingId === node.gate.id &&
  !isSubscribed

/**
 * Returns the error for a command that a RESP2 subscriber may not send, because it could not distinguish the reply from
 * a message.
 */
function subscriberRefusal({ protocol }: Session, { fullName, isSubscriptionCommand }: Command): string | undefined {
  if (protocol === 3 || isSubscriptionCommand === true || ['ping', 'quit', 'reset'].includes(fullName)) return undefined
  return `ERR Can't execute '${fullName}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`
}
