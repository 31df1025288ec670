import type { IncomingHttpHeaders } from 'node:http'
import type { RecordOperation } from '../keyspace/operations.js'
import { contextHeader } from '../routing/context-text.js'
import type { Requester } from '../routing/route.js'
import type { Router } from '../routing/router.js'
import type { Caller } from './caller.js'

declare module 'fastify' {
  interface FastifyRequest {
    /** `null`: the route is open without a login. */
    caller: Caller | null
  }
}

/** What the routes of the key-value API work on. */
export interface KvContext {
  router: Router
  /** Longest value that the node takes, in bytes. */
  valueBytesMax: number
}

/** The part of Fastify's reply that `DirectRoute` has too. */
export interface Reply {
  readonly request: { readonly headers: IncomingHttpHeaders; readonly caller: Caller | null }
  code(status: number): unknown
  /** `name`: in lower case. Replaces an earlier value. */
  header(name: string, value: string | number): unknown
}

/** The session and the context of a request are in its headers, and those of its answer get the new ones. */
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
