import type { IncomingHttpHeaders } from 'node:http'
import type { RecordOperation } from '../keyspace/operations.js'
import { contextHeader } from '../routing/multi-master/context-text.js'
import type { ResultSink } from '../routing/request/result-sink.js'
import type { Requester } from '../routing/route.js'
import type { Router } from '../routing/router.js'
import type { Caller } from './auth/caller.js'

declare module 'fastify' {
  interface FastifyRequest {
    /** The authenticated user, or `null` if the request needs no login. */
    caller: Caller | null
  }
}

/** Dependencies of the key-value routes. */
export interface KvContext {
  router: Router
  /** Maximum value size, in bytes. */
  valueBytesMax: number
}

/** The subset of Fastify's reply that handlers use, so that `DirectCall` can implement it too. */
export interface Reply {
  readonly request: { readonly headers: IncomingHttpHeaders; readonly caller: Caller | null }
  code(status: number): unknown
  /** Sets a response header, replacing any earlier value. `name` must be in lower case. */
  header(name: string, value: string | number): unknown
}

export type ResponseBody = string | Buffer | undefined

/** A reply that also receives the outcome of its handler: the body, a promise for it, or an error. */
export interface Responding extends Reply, ResultSink<ResponseBody | Promise<ResponseBody>> {}

/**
 * Adapts an HTTP request to the router's `Requester`. It reads the session token and causal context from the request
 * headers, and puts their new values in the response headers.
 */
class HttpRequester implements Requester {
  readonly session: string | undefined
  readonly context: string | undefined
  readonly #reply: Reply

  constructor(reply: Reply) {
    const { headers } = reply.request
    this.session = headers['caskade-session'] as string | undefined
    this.context = headers[contextHeader] as string | undefined
    this.#reply = reply
  }

  setSession(session: string): void {
    this.#reply.header('caskade-session', session)
  }

  setContext(context: string): void {
    this.#reply.header(contextHeader, context)
  }

  checkPermissions(operations: readonly RecordOperation[]): void {
    const caller = this.#reply.request.caller!
    if (caller.isLimited) caller.checkOperations(operations)
  }
}

export const requesterOf = (reply: Reply): Requester => new HttpRequester(reply)

export const jsonType = 'application/json; charset=utf-8'
export const ndjsonType = 'application/x-ndjson; charset=utf-8'
export const bytesType = 'application/octet-stream'
