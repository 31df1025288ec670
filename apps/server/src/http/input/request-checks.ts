import type { ServerResponse } from 'node:http'
import { describeValue } from '@caskade/engine/internal'
import type { NodeProbes } from '../../admin/node-probes.js'
import type { ClosureGate } from '../../backup/closure-gate.js'
import { isLoopback } from '../../config/loopback.js'
import { RequestError } from '../../keyspace/request-error.js'
import { checkCanServe } from '../admin/node-routes.js'
import { isFromOtherSite, requestedHost } from '../auth/authorization.js'
import { isClosedRoute, writesRecords } from './closed-routes.js'
import type { RequestHead } from './request-head.js'
import { checkWriteHeaders } from './request-headers.js'

export interface CheckOptions {
  /** Rejects requests whose host is not `localhost` or a loopback address, to prevent DNS rebinding. */
  loopbackHostOnly: boolean
  probes: NodeProbes
  gate: Pick<ClosureGate, 'closure' | 'listeners'>
}

/** A stopping node ends the running requests of these routes, so it starts no new ones. */
const endlessRoutes = new Set(['/api/v1/changes', '/api/v1/kv/batch/clear', '/page/events'])

/**
 * The checks that every request must pass, shared by Fastify and `DirectRoute`. They throw `RequestError` and have no
 * side effects. `checkAccess` and `checkSupported` precede the reading of the body.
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

  /** Whether `checkSupported` would still accept a request for records that it has accepted before. */
  get canServeRecords(): boolean {
    return this.#options.probes.refusal() === undefined
  }

  /**
   * Rejects the request if the node is closed to it, as during a restore. Call it after the body has arrived, and again
   * with `hasRun` after the handler, during which the node may have been closed.
   */
  checkOpen(method: string, route: string, hasRun = false): void {
    const { closure } = this.#options.gate
    if (closure === undefined || !isClosedRoute(closure, method, route)) return
    const code = hasRun && writesRecords(method, route) ? 'CASKADE_UNCERTAIN' : 'CASKADE_UNAVAILABLE'
    throw new RequestError(code, closure.reason)
  }

  /** Destroys a streaming response if the node is closed to it later. */
  abortIfClosed(route: string, response: ServerResponse): void {
    const { gate } = this.#options
    const recheck = () => {
      if (isClosedRoute(gate.closure!, 'GET', route)) response.destroy()
    }
    if (response.closed) return
    gate.listeners.add(recheck)
    response.once('close', () => gate.listeners.delete(recheck))
  }
}
