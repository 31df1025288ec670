import { LimitError } from '@caskade/engine'
import { type EventLog, failureMessage } from './error-replies.js'
import { ReplyError } from './record-type.js'
import type { ReplyWriter } from './reply-writer.js'

/*
 * In Redis, a command that fails does not undo the others of its EXEC or script, and programs expect that. They do not expect a
 * command to fail that Redis would have run. So such a failure undoes all of them.
 */

/** The longest string of Redis. */
export const redisValueBytesMax: number = 512 << 20

class LimitReplyError extends ReplyError {}

const v8LimitMessage = /^(?:Maximum call stack|Array buffer allocation|Invalid [\w ]+ length$|\w+ maximum size)/

/** Whether a command has failed for a reason that Redis does not have: a limit, the disk, or the state of the cluster. */
export function isCaskadeFailure(error: unknown): boolean {
  if (error instanceof ReplyError) return error instanceof LimitReplyError
  if (error instanceof RangeError) return error instanceof LimitError || v8LimitMessage.test(error.message)
  return error instanceof Error
}

/** In place of `out.error`, for a limit. `isCaskadeLimit`: Redis would have run the command. */
export function limitReply(out: ReplyWriter, message: string, isCaskadeLimit = true): void {
  if (isCaskadeLimit && out.canRollBack) throw new LimitReplyError(message)
  out.error(message)
}

export const execAbort = (reason: string): string =>
  `EXECABORT Transaction discarded because of: ${reason.replace(/^ERR /, '')}`

/** Runs the commands of an EXEC, inside an atomic batch if they write. After an own failure it throws a `ReplyError`. */
export function allOrNothing<T>(
  node: EventLog & { readonly dbsizeCache: { clear(): void } },
  out: ReplyWriter,
  run: () => T,
): T {
  out.canRollBack = true
  try {
    return run()
  } catch (error) {
    // DBSIZE may have counted writes that are taken back.
    node.dbsizeCache.clear()
    if (!isCaskadeFailure(error)) throw error
    const reason = failureMessage(node, 'exec', error)
    // Programs react to the other words, such as MISCONF and TRYAGAIN.
    throw new ReplyError(reason.startsWith('ERR ') ? execAbort(reason) : reason)
  } finally {
    out.canRollBack = false
  }
}
