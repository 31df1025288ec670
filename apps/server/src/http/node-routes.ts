import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { TSchema } from 'typebox'
import type { Checkup } from '../admin/checkup.js'
import type { NodeProbes } from '../admin/node-probes.js'
import { isLoopback } from '../config/loopback.js'
import { RequestError } from '../keyspace/request-error.js'
import { readsAllKeys } from '../redis/acl-checks.js'
import { withoutPrefixes } from '../redis/partition-notes/partition-notes.js'
import { Type } from '../schema-type.js'
import { jsonType } from './kv-context.js'
import { readiness } from './readiness-response.js'

/**
 * Routes that stay available while the node refuses clients. They only report on the node or make it join a cluster.
 */
const dataFreeRoutes =
  /^\/(?:|livez|readyz|metrics|page\/.*|openapi\.json|api\/v1\/(?:status|checkup|cluster(?:\/join|\/moves)?))$/

/**
 * Checks that the node may serve this route.
 * @throws RequestError if the node is refusing all clients (see `NodeProbes.refusal`), unless the route is one of
 * `dataFreeRoutes`
 */
export function checkCanServe(probes: NodeProbes, route: string): void {
  const refusal = probes.refusal()
  if (refusal !== undefined && !dataFreeRoutes.test(route)) throw new RequestError('CASKADE_UNAVAILABLE', refusal)
}

/** Registers `/livez`, `/readyz`, `/metrics`, `/api/v1/status` and `/api/v1/checkup`. */
export function nodeRoutes(probes: NodeProbes): FastifyPluginAsyncTypebox {
  return async (app) => {
    const config = { openOnLoopback: true, isProbe: true }
    const Health = Type.Object({ status: Type.String(), reasons: Type.Optional(Type.Array(Type.String())) })
    const alive: Record<number, TSchema> = { 200: Health }
    const health: Record<number, TSchema> = { 200: Health, 503: Health }
    const status: Record<number, TSchema> = { 200: Type.Object({}, { additionalProperties: true }) }

    app.get('/livez', { config, schema: { summary: 'The process works', response: alive } }, async (_request, reply) =>
      reply.type(jsonType).header('cache-control', 'no-store').send('{"status":"alive"}'),
    )

    const description = 'With `node`, only faults of this node count, and partitions without a leader do not'
    // Allow unknown parameters, which probes may send, for example to bypass a cache.
    const querystring = Type.Object(
      {
        scope: Type.Optional(Type.Union([Type.Literal('cluster'), Type.Literal('node')], { description })),
      },
      { additionalProperties: true },
    )
    app.get(
      '/readyz',
      {
        config,
        schema: { summary: 'The node can take requests; 503 with reasons if not', querystring, response: health },
      },
      async ({ headers, socket, query }, reply) => {
        const reasons = probes.notReadyReasons(query.scope ?? 'cluster')
        // Any `Authorization` header can be trusted here, because a remote request with a wrong password has already
        // been rejected.
        const isTrusted =
          !probes.needsLogin() || headers.authorization !== undefined || isLoopback(socket.remoteAddress ?? '')
        return reply
          .code(reasons.length === 0 ? 200 : 503)
          .type(jsonType)
          .header('cache-control', 'no-store')
          .send(JSON.stringify(readiness(reasons, isTrusted)))
      },
    )

    app.get('/metrics', { config: { openOnLoopback: true }, schema: { hide: true } }, async (_request, reply) => {
      const { type, text } = await probes.metrics()
      return reply.type(type).send(text)
    })

    app.get(
      '/api/v1/status',
      { schema: { summary: 'Version, addresses, readiness and store figures', response: status } },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify(await probes.status())),
    )

    // Concurrent requests share one run of the node's disk and connectivity checks.
    let checkup: Promise<Checkup> | undefined
    app.post(
      '/api/v1/checkup',
      {
        schema: { summary: 'Try the disk and the addresses of the other nodes, and show the limits', response: status },
      },
      async ({ caller }, reply) => {
        checkup ??= probes.checkup().finally(() => {
          checkup = undefined
        })
        const result = { ...(await checkup) }
        if (result.partitionNotes !== undefined && !caller!.may('scan', readsAllKeys()))
          result.partitionNotes = { ...result.partitionNotes, notes: withoutPrefixes(result.partitionNotes.notes) }
        return reply.type(jsonType).send(JSON.stringify(result))
      },
    )
  }
}
