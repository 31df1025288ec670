import type { CommandArguments } from '../../keyspace/command-arguments.js'
import type { Reply } from '../command.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../sessions/session.js'
import { originOf } from '../sessions/session-acl.js'
import type { User } from '../users/user.js'

const wrongPassword = 'WRONGPASS invalid username-password pair or user is disabled.'

/**
 * Authenticates a connection for AUTH or HELLO. If the password in argument `at` is correct, switches the session to
 * that user and calls `then` to write the reply. Returns a promise if the password must be hashed first.
 */
export function logIn(
  session: Session,
  name: string,
  args: CommandArguments,
  at: number,
  out: ReplyWriter,
  then: Reply,
): Promise<Reply> | undefined {
  const { node, link } = session
  const { users } = node
  const finish = (user: User | undefined, writer: ReplyWriter): void => {
    if (user?.stored.isOn !== true) {
      node.counters.authFailures++
      users.log.loginRefused(name, users.named(name) !== undefined, originOf(session))
      writer.error(wrongPassword)
      return
    }
    session.user = user
    session.authenticated = true
    then(writer)
  }
  const isSlow = name !== 'default' && users.hasOthers
  if (isSlow && session.inExecOrScript) return void out.error('ERR inside MULTI, only the user "default" can log in')
  const user = users.named(name)
  const password = args.view(at)
  if (user !== undefined && users.admitsWithoutHashing(user, password)) return void finish(user, out)
  if (!isSlow) return void finish(undefined, out)
  return users.logIn(name, password, link.address.replace(/:\d+$/, '')).then((found) => (later) => finish(found, later))
}
