import type { FastifyRequest, RouteOptions } from 'fastify'
import { RequestError } from '../../keyspace/request-error.js'
import type { Router } from '../../routing/router.js'
import { NoQuery } from '../kv-schema.js'
import { isEmptyBody } from './json-body.js'
import { checkDeadline, checkTrailers, isMutation, recordRoute } from './request-headers.js'

/*
 * A mutating route rejects any input that its schema does not declare, because the client may have meant the ignored
 * part to restrict the change. These hooks apply to every Fastify route. Headers are checked in request-headers.ts.
 */

/** Routes whose handlers check the `caskade-deadline` header themselves, after parsing the body. */
const routesCheckingDeadline = new Set([recordRoute, '/api/v1/kv/batch/write', '/api/v1/transactions'])

/** Makes a mutating route reject all query parameters if it has no query schema. */
export function forbidUndeclaredQuery(route: RouteOptions): void {
  if ([route.method].flat().some((method) => isMutation(method, route.url)))
    route.schema = { querystring: NoQuery, ...route.schema }
}

/**
 * Checks a mutating request's trailers and deadline, and rejects a non-empty body if the route has no body schema. Call
 * this after the body has arrived.
 * @throws RequestError
 */
export function checkUnreadInput(request: FastifyRequest, route: string, router: Router): void {
  if (!isMutation(request.method, route)) return
  checkTrailers(request.raw.rawTrailers)
  if (!routesCheckingDeadline.has(route)) checkDeadline(request.headers, router)
  const { requestBody, querystring } = request.routeOptions.schema!
  if (requestBody !== undefined || isEmptyBody(request.body as Buffer | undefined)) return
  const names = Object.keys((querystring as typeof NoQuery).properties)
  const advice = names.length === 0 ? '' : `: pass ${names.join(', ')} in the query instead`
  throw new RequestError(
    'CASKADE_BAD_REQUEST',
    `nothing was changed, because this request must not have a body${advice}`,
  )
}
