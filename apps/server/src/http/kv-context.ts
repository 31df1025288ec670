import type { IncomingHttpHeaders } from 'node:http'
import { contextHeader } from '../routing/context-text.js'
import type { SessionAsker } from '../routing/route.js'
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
export const askerOf = (reply: Reply): SessionAsker => ({
  session: reply.request.headers['caskade-session'] as string | undefined,
  context: reply.request.headers[contextHeader] as string | undefined,
  sawSession: (session) => void reply.header('caskade-session', session),
  sawContext: (context) => void reply.header(contextHeader, context),
  checkRights: reply.request.caller!.isLimited
    ? (operations) => reply.request.caller!.checkOperations(operations)
    : undefined,
})

export const jsonType = 'application/json; charset=utf-8'
export const ndjsonType = 'application/x-ndjson; charset=utf-8'
export const bytesType = 'application/octet-stream'
