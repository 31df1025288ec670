import { CaskadeError } from '@caskade/engine'
import { RequestError, type RequestErrorCode } from '../keyspace/request-error.js'
import type { LogEvent } from '../log/event-log.js'
import { ReplyError } from './record-type.js'
import { ReplyTooLargeError } from './reply-writer.js'

/** The Redis error prefix for each `RequestError` code. Other codes use `ERR`. */
const errorPrefixes: Partial<Record<RequestErrorCode, string>> = {
  CASKADE_OVERLOADED: 'TRYAGAIN',
  CASKADE_FORBIDDEN: 'NOPERM',
  CASKADE_READ_ONLY: 'MISCONF',
  CASKADE_UNAVAILABLE: 'TRYAGAIN',
  CASKADE_UNCERTAIN: 'UNCERTAIN',
  CASKADE_DISK_FULL: 'MISCONF',
  // The reply names the code, because clients take any other `MISCONF` for a full disk or a read-only store.
  CASKADE_EXHAUSTED: 'MISCONF CASKADE_EXHAUSTED',
  CASKADE_WRONG_BUCKET_KIND: 'WRONGBUCKET',
  CASKADE_INVALID_KEY: 'ERR invalid key:',
}

/**
 * Returns a message's UTF-8 bytes as a latin1 string. Replies are written as latin1, but a key prefix in a message may
 * contain any character.
 */
export const latin1Of = (message: string): string => Buffer.from(message).toString('latin1')

export const errorReply = ({ code, message }: RequestError): string =>
  `${errorPrefixes[code] ?? 'ERR'} ${latin1Of(message)}`

export interface LoggingNode {
  readonly log: LogEvent
}

/** Returns the error reply for a command that threw `error`, and logs unexpected errors. */
export function failureMessage(node: LoggingNode, command: string, error: unknown): string {
  if (error instanceof ReplyError) return error.message
  if (error instanceof ReplyTooLargeError)
    return `ERR ${error.message} (client-output-buffer-limit): ask for less at a time`
  if (error instanceof CaskadeError) {
    switch (error.code) {
      case 'CASKADE_DISK_FULL':
        return `MISCONF The disk is full: only reads and deletes work. Free space, then try again. (${error.message})`
      case 'CASKADE_EXHAUSTED':
        return `MISCONF CASKADE_EXHAUSTED The node is out of file descriptors or threads. Try again later. (${error.message})`
      case 'CASKADE_READ_ONLY':
        return (
          'MISCONF The store is read-only: only reads work. See the log for the cause, then restart the server. ' +
          `(${error.message})`
        )
      default:
        node.log('command-failed', { command, code: error.code, reason: error.message })
        return `ERR ${error.code} ${error.message}`
    }
  }
  const reason = Error.isError(error) ? error.message : String(error)
  if (error instanceof RequestError) return errorReply(error)
  if (error instanceof RangeError) return `ERR ${reason}`
  node.log('command-crashed', {
    command,
    reason,
    stack: Error.isError(error) ? error.stack : undefined,
  })
  return `ERR internal error: ${reason}`
}

export const wrongArity = (fullName: string) => `ERR wrong number of arguments for '${fullName}' command`
