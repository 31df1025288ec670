import type { FastifyPluginAsyncTypebox } from '@fastify/type-provider-typebox'
import type { Checkup } from '../../admin/checkup.js'
import type { NodeProbes } from '../../admin/node-probes.js'
import { RequestError } from '../../keyspace/request-error.js'
import { readsAllKeys } from '../../redis/acl-checks.js'
import { withoutPrefixes } from '../../redis/partition-notes/partition-notes.js'
import { Type } from '../../schema-type.js'
import { isLocalRequest } from '../auth/authorization.js'
import { jsonType } from '../kv-context.js'
import { jsonResult } from '../open-api/route-schema.js'
import { CheckupResponse, Health, NodeStatus } from './node-schema.js'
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

    app.get(
      '/livez',
      {
        config,
        schema: {
          operationId: 'getLiveness',
          tag: 'Node',
          summary: 'Check that the process is alive',
          responses: { 200: jsonResult('The process is alive.', Health) },
        },
      },
      async (_request, reply) => reply.type(jsonType).header('cache-control', 'no-store').send('{"status":"alive"}'),
    )

    const description =
      'With `cluster` (the default), the node must be able to serve all keys. With `node`, only its own faults count.'
    // Allow unknown parameters, which probes may send, for example to bypass a cache.
    const querystring = Type.Object(
      {
        scope: Type.Optional(
          Type.Union([Type.Literal('cluster'), Type.Literal('node')], { title: 'ReadinessScope', description }),
        ),
      },
      { additionalProperties: true },
    )
    app.get(
      '/readyz',
      {
        config,
        schema: {
          operationId: 'getReadiness',
          tag: 'Node',
          summary: 'Check that the node is ready for requests',
          querystring,
          responses: {
            200: jsonResult('The node is ready.', Health),
            503: jsonResult('The node is not ready, for these `reasons`.', Health),
          },
        },
      },
      async ({ headers, raw, query }, reply) => {
        const reasons = probes.notReadyReasons(query.scope ?? 'cluster')
        // Any `Authorization` header can be trusted here, because a remote request with a wrong password has already
        // been rejected.
        const isTrusted = !probes.needsLogin() || headers.authorization !== undefined || isLocalRequest(raw)
        return reply
          .code(reasons.length === 0 ? 200 : 503)
          .type(jsonType)
          .header('cache-control', 'no-store')
          .send(JSON.stringify(readiness(reasons, isTrusted)))
      },
    )

    app.get(
      '/metrics',
      {
        config: { openOnLoopback: true },
        schema: {
          operationId: 'getMetrics',
          tag: 'Node',
          summary: 'Get the metrics of the node',
          description: 'Requests from a loopback address need no credentials, unless a proxy has forwarded them.',
          responses: {
            200: {
              description: 'The metrics, in the Prometheus text format.',
              content: { 'text/plain': Type.String() },
            },
          },
        },
      },
      async (_request, reply) => {
        const { type, text } = await probes.metrics()
        return reply.type(type).send(text)
      },
    )

    app.get(
      '/api/v1/status',
      {
        schema: {
          operationId: 'getNodeStatus',
          tag: 'Node',
          summary: "Get the node's version, addresses, readiness and store statistics",
          responses: { 200: jsonResult('The status of the node.', NodeStatus) },
        },
      },
      async (_request, reply) => reply.type(jsonType).send(JSON.stringify(await probes.status())),
    )

    // Concurrent requests share one run of the node's disk and connectivity checks.
    let checkup: Promise<Checkup> | undefined
    app.post(
      '/api/v1/checkup',
      {
        schema: {
          operationId: 'runCheckup',
          tag: 'Node',
          summary: "Test the node's disk and peer connectivity",
          responses: { 200: jsonResult('The results, and the resource limits of the process.', CheckupResponse) },
        },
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
