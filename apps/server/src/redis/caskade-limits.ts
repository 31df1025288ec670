import { LimitError } from '@caskade/engine'
import { failureMessage, type LoggingNode } from './error-replies.js'
import { ReplyError } from './record-type.js'
import type { ReplyWriter } from './reply-writer.js'

/*
 * Rollback of an EXEC or script after a failure that Redis does not have.
 *
 * In Redis, a failing command does not roll back the other commands of its EXEC or script, and applications expect
 * that. But they do not expect a command to fail that Redis would have run, so such a failure rolls back the entire
 * EXEC or script.
 */

/** Maximum length of a Redis string, in bytes. */
export const redisValueBytesMax: number = 512 << 20

/** Appended to Redis's own error text if `value-bytes-max` is the cause. */
export const valueLimitHint = (valueBytesMax: number): string =>
  `: a value must have at most ${valueBytesMax} bytes (setting value-bytes-max)`

class LimitReplyError extends ReplyError {}

const v8LimitMessage = /^(?:Maximum call stack|Array buffer allocation|Invalid [\w ]+ length$|\w+ maximum size)/

/**
 * Whether a command failed for a reason that Redis does not have: a Caskade limit, the disk, or the cluster's state.
 */
export function isCaskadeFailure(error: unknown): boolean {
  if (error instanceof ReplyError) return error instanceof LimitReplyError
  if (error instanceof RangeError) return error instanceof LimitError || v8LimitMessage.test(error.message)
  return Error.isError(error)
}

/**
 * Writes the error reply for an exceeded limit. If Redis would have run the command (`isCaskadeLimit`) and an EXEC or
 * script can still roll back, throws instead, to cause that rollback.
 */
export function limitReply(out: ReplyWriter, message: string, isCaskadeLimit = true): void {
  if (isCaskadeLimit && out.canRollBack) throw new LimitReplyError(message)
  out.error(message)
}

/**
 * Writes the error reply for a command that needs a value of `bytes`, which exceeds `valueBytesMax`. `message` is
 * Redis's text for its own limit.
 */
export function valueLimitReply(out: ReplyWriter, message: string, bytes: number, valueBytesMax: number): void {
  if (bytes > redisValueBytesMax) out.error(message)
  else limitReply(out, message + valueLimitHint(valueBytesMax))
}

export const execAbort = (reason: string): string =>
  `EXECABORT Transaction discarded because of: ${reason.replace(/^ERR /, '')}`

/**
 * Runs the commands of an EXEC. If they write, call this function inside an atomic batch. A failure that Redis does not
 * have is rethrown as a `ReplyError`, which rolls the batch back.
 */
export function allOrNothing<T>(
  node: LoggingNode & { readonly dbsizeCache: { clear(): void } },
  out: ReplyWriter,
  run: () => T,
): T {
  out.canRollBack = true
  try {
    return run()
  } catch (error) {
    // DBSIZE may have cached a count that includes the writes being rolled back.
    node.dbsizeCache.clear()
    if (!isCaskadeFailure(error)) throw error
    const reason = failureMessage(node, 'exec', error)
    // Turn only a generic `ERR` reply into `EXECABORT`. Keep other error codes, such as `MISCONF` and `TRYAGAIN`,
    // because applications react to them.
    throw new ReplyError(reason.startsWith('ERR ') ? execAbort(reason) : reason)
  } finally {
    out.canRollBack = false
  }
}
