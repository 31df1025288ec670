import { RequestError } from '../../../keyspace/request-error.js'
import type { Reply } from '../../command.js'
import { failureMessage, type LoggingNode, latin1Of } from '../../error-replies.js'

/**
 * Builds the error reply of a CASKADE.* command. A `RequestError` becomes `ERR <code> <message>`. If the failure is
 * transient, the reply is TRYAGAIN instead, so that the client retries.
 */
export function failureReply(node: LoggingNode, command: string, error: unknown): Reply {
  const forRedis = failureMessage(node, command, error)
  const isFinal = error instanceof RequestError && !forRedis.startsWith('TRYAGAIN')
  return (out) => out.error(isFinal ? `ERR ${error.code} ${latin1Of(error.message)}` : forRedis)
}
