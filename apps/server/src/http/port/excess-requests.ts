import type { IncomingMessage, ServerResponse } from 'node:http'
import type { ExcessConnection } from '../../connections/connection-budget.js'
import { eventsType, isEventSource, retryStream } from '../event-source.js'
import { errorBody } from '../http-error.js'
import { jsonType } from '../kv-context.js'

/* What the HTTP port does with a connection that `ConnectionBudget` has not admitted. It gets one response. */

/** The paths of health checks, of the metrics, and of `caskade status` and `caskade doctor`. */
const healthPaths = /^\/(?:livez|readyz|metrics|api\/v1\/(?:status|checkup|cluster))(?:\?|$)/

const reasons: Record<ExcessConnection['exceeds'], string> = {
  share: "clients have used up their share of the node's open files: close idle connections, or raise ulimit -n",
  port: 'the HTTP port has too many connections: close idle ones, or raise --max-clients',
}

const headers = { 'content-type': jsonType, 'retry-after': '1', connection: 'close' }

const bodyOf = ({ exceeds }: ExcessConnection): string =>
  errorBody({ status: 503, code: 'CASKADE_OVERLOADED', message: reasons[exceeds], version: undefined })

export const isHealthCheck = ({ url = '' }: IncomingMessage): boolean => healthPaths.test(url)

export function refuseRequest(excess: ExcessConnection, request: IncomingMessage, response: ServerResponse): void {
  // A browser's EventSource would not reconnect after a 503.
  const isStream = isEventSource(request)
  const body = isStream ? retryStream(bodyOf(excess)) : bodyOf(excess)
  const streamHeaders = isStream && { 'content-type': eventsType, 'cache-control': 'no-store' }
  response.writeHead(isStream ? 200 : 503, { ...headers, ...streamHeaders, 'content-length': Buffer.byteLength(body) })
  response.end(body)
}

/** Returns the whole response for a connection that is closed before its request has arrived. */
export function refusalText(excess: ExcessConnection): string {
  const body = bodyOf(excess)
  const lines = Object.entries({ ...headers, 'content-length': Buffer.byteLength(body) })
  return `HTTP/1.1 503 Service Unavailable\r\n${lines.map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n${body}`
}
