import { pageNotLoaded } from '@caskade/engine/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { isCaskadeFailure } from '../caskade-limits.js'
import { type Command, postponed } from '../command.js'
import { failureMessage } from '../error-replies.js'
import { addRunTime, runInDatabase } from '../host/body-run.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { ServerCommand, Session } from './session.js'

/** Runs a session's command on this node. Errors become its reply, unless they roll back an EXEC or a script. */
export function runCommand(session: Session, command: ServerCommand, args: CommandArguments, out: ReplyWriter): void {
  const { node } = session
  const started = node.lastMonotonicMs
  const start = out.length
  if (command.isWrite) session.wrote = true
  try {
    if (command.runOnKeys !== undefined) {
      if (command.script !== undefined) node.scripts.caller = session.user
      if (session.tracking === undefined) runInDatabase(node, command, node, session.database, args, out)
      else runTracked(session, command, args, out)
    } else {
      audit(session, command)
      command.run!(session, args, out)
    }
  } catch (error) {
    out.length = start
    if (error === pageNotLoaded && session.inExecOrScript) throw error
    if (error === postponed || error === pageNotLoaded) {
      session.isPostponed = true
      return
    }
    if (out.canRollBack && isCaskadeFailure(error)) throw error
    out.error(failureMessage(node, command.fullName, error))
  }
  addRunTime(node, command, started)
}

function runTracked({ node, tracking, database }: Session, command: Command, args: CommandArguments, out: ReplyWriter) {
  tracking!.runLocally({ command, args, database }, () => runInDatabase(node, command, node, database, args, out))
}

export function audit({ node, user, link }: Session, { isAudited, fullName }: Command): void {
  if (isAudited === true) node.users.log.action(user.name, fullName, link.address)
}
