import { describeValue } from '@caskade/engine/internal'
import type { NodeProbes } from '../../admin/node-probes.js'
import { isLoopback } from '../../config/loopback.js'
import { RequestError } from '../../keyspace/request-error.js'
import { checkCanServe } from '../admin/node-routes.js'
import { isFromOtherSite, requestedHost } from '../auth/authorization.js'
import type { RequestHead } from './request-head.js'
import { checkWriteHeaders } from './request-headers.js'

export interface CheckOptions {
  /** Rejects requests whose host is not `localhost` or a loopback address, to prevent DNS rebinding. */
  loopbackHostOnly: boolean
  probes: NodeProbes
}

/** A stopping node ends the running requests of these routes, so it starts no new ones. */
const endlessRoutes = new Set(['/api/v1/changes', '/api/v1/kv/batch/clear', '/page/events'])

/**
 * The checks that every request must pass before its body is read, shared by Fastify and `DirectRoute`. They throw
 * `RequestError` and have no side effects.
 */
export class RequestChecks {
  readonly #options: CheckOptions
  readonly #port: { readonly isClosing: boolean }

  constructor(options: CheckOptions, port: { readonly isClosing: boolean }) {
    this.#options = options
    this.#port = port
  }

  /**
   * Rejects the request if it would hold up a stop, or if its host or origin is not allowed. `target` is the unmodified
   * target from the request line.
   */
  checkAccess(request: RequestHead, target: string, route: string): void {
    if (this.#port.isClosing && endlessRoutes.has(route))
      throw new RequestError('CASKADE_CLOSED', 'the node is stopping: use another node, or try again in a moment')
    const host = requestedHost(request, target)
    if (host === undefined)
      throw new RequestError('CASKADE_BAD_REQUEST', 'an HTTP/1.1 request must have exactly one Host header')
    if (this.#options.loopbackHostOnly && !isLoopback(host))
      throw new RequestError(
        'CASKADE_FORBIDDEN_HOST',
        'the Host header must be localhost or a loopback address while this node has no password, got ' +
          `${describeValue(host)}: set a password to use other host names`,
      )
    // Allow cross-site requests for `/`, so that links to the admin page work.
    if (isFromOtherSite(request) && route !== '/')
      throw new RequestError('CASKADE_FORBIDDEN_ORIGIN', 'this node does not accept cross-site requests from browsers')
  }

  /**
   * Rejects the request if the node cannot serve this route, or if the headers ask for something that the route does
   * not support.
   */
  checkSupported({ method, headers, rawHeaders }: RequestHead, route: string): void {
    checkCanServe(this.#options.probes, route)
    const { expect } = headers
    if (expect !== undefined && expect.toLowerCase() !== '100-continue')
      throw new RequestError('CASKADE_EXPECTATION_FAILED', `Expect must be 100-continue, got ${JSON.stringify(expect)}`)
    if (method !== 'GET' && method !== 'HEAD') checkWriteHeaders(headers, rawHeaders, route)
  }
}
