import type { IncomingMessage } from 'node:http'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import fastify, { type FastifyReply, type FastifyRequest } from 'fastify'
import type { ClusterView } from '../admin/cluster-view.js'
import type { DiskUsage } from '../admin/compaction/disk-usage.js'
import type { ManualCompaction } from '../admin/compaction/manual-compaction.js'
import type { GiveUpCoordinator } from '../admin/members/give-up-coordinator.js'
import type { Members } from '../admin/members/members.js'
import type { Scrub } from '../admin/scrub/scrub.js'
import type { Backups } from '../backup/backups.js'
import type { HttpLimits } from '../config/http-limits.js'
import type { ConnectionBudget } from '../connections/connection-budget.js'
import { decodePathKey, encodePathKey } from '../keyspace/percent-bytes.js'
import { RequestError } from '../keyspace/request-error.js'
import type { SlowLog } from '../redis/statistics/slow-log.js'
import type { Users } from '../redis/users/users.js'
import type { Router } from '../routing/router.js'
import { bucketRoutes } from './admin/bucket-routes.js'
import { checkpointRoute } from './admin/checkpoint-route.js'
import { clusterRoutes } from './admin/cluster-routes.js'
import { compactionRoutes } from './admin/compaction-routes.js'
import { giveUpRoute } from './admin/give-up-route.js'
import { memberRoutes } from './admin/member-routes.js'
import { nodeRoutes } from './admin/node-routes.js'
import { type PageOptions, pageRoutes } from './admin/page-routes.js'
import { scrubRoutes } from './admin/scrub-routes.js'
import { upgradeRoutes } from './admin/upgrade-routes.js'
import { userRoutes } from './admin/user-routes.js'
import { challengesFor, isLocalRequest, isPublic } from './auth/authorization.js'
import type { Caller } from './auth/caller.js'
import { Logins } from './auth/logins.js'
import { routePermissionOf } from './auth/route-permissions.js'
import { batchRoutes } from './data/batch-routes.js'
import { clearRoute } from './data/clear-route.js'
import { collectionRoute } from './data/collection-route.js'
import { historyRoutes } from './data/history-routes.js'
import { indexRoutes } from './data/index-routes.js'
import { listRoute } from './data/list-route.js'
import { recordRoutes } from './data/record-routes.js'
import { DirectRoute } from './direct-route.js'
import { errorBody, errorResponse } from './http-error.js'
import { BodyReader, bodyTypes } from './input/body-reader.js'
import { schemaController } from './input/query-validator.js'
import { type CheckOptions, RequestChecks } from './input/request-checks.js'
import { recordRoute } from './input/request-headers.js'
import { checkUnreadInput, forbidUndeclaredQuery } from './input/unread-input.js'
import { jsonBytesMaxOf } from './input/write-decoder.js'
import { jsonType } from './kv-context.js'
import type { Route } from './open-api/open-api.js'
import { openApiRoute } from './open-api/open-api-route.js'
import { headerBytesMax } from './port/connections.js'
import { HttpPort, type HttpRouter } from './port/http-port.js'
import { type OnFailure, ResponseRules } from './response-rules.js'

export interface HttpServerOptions extends PageOptions, CheckOptions {
  router: Router
  users: Users
  slowLog: SlowLog
  /** The password of the `default` user. */
  password: string | undefined
  /** Maximum value size, in bytes. */
  valueBytesMax: number
  backups: Backups
  version: string
  cluster: ClusterView
  members: Members
  scrub: Pick<Scrub, 'request' | 'report'>
  compaction: Pick<ManualCompaction, 'request'>
  diskUsage: Pick<DiskUsage, 'measure'>
  giveUpCoordinator?: GiveUpCoordinator | undefined
  limits?: Partial<HttpLimits>
  connectionBudget: ConnectionBudget
  /**
   * Defers building the routes until the first request, because that takes longer than the rest of a node's startup.
   */
  isLazy?: boolean
  onFailure: OnFailure
}

const routeOf = (request: FastifyRequest) => request.routeOptions.url ?? '(none)'

/**
 * Creates the node's HTTP port, with all API routes, authentication, permission checks and error handling. The port
 * does not listen until the caller calls `listen`.
 */
export async function createHttpServer(options: HttpServerOptions): Promise<HttpPort> {
  const jsonBytesMax = jsonBytesMaxOf(options.valueBytesMax)
  const port: HttpPort = new HttpPort({
    limits: options.limits,
    connectionBudget: options.connectionBudget,
    bodyBytesMax: jsonBytesMax,
    createRouter: () => createRouter(options, port, jsonBytesMax),
    onError: (error) => options.onFailure(error, 'CASKADE_IO', { method: '-', route: '-' }),
    onClose: () => options.live.close(),
  })
  if (options.isLazy !== true) await port.prepare()
  return port
}

async function createRouter(options: HttpServerOptions, port: HttpPort, jsonBytesMax: number): Promise<HttpRouter> {
  const checks = new RequestChecks(options, port)
  const logins = new Logins(options.users, options.password)
  const bodies = new BodyReader(options.valueBytesMax, port.bodyBudget, options.router)
  const responseRules = new ResponseRules(port, options.router, options.slowLog, options.onFailure)

  const app = fastify({
    bodyLimit: jsonBytesMax,
    routerOptions: {
      // Allow for `encodePathKey`, which rewrites the key in a URL as base64url and so makes it a third longer.
      maxParamLength: 2 * headerBytesMax,
      // Leave the parsing to `queryValidator`, because an exception thrown here would crash the process.
      querystringParser: (text) => ({ text }),
    },
    schemaController,
    rewriteUrl: (request) => encodePathKey(request.url ?? '/', request.method !== 'POST'),
    frameworkErrors(error, request, reply: FastifyReply) {
      const failure = errorResponse(error)
      // Fastify runs no hooks for framework errors, so call `beforeSend` here.
      responseRules.beforeSend(request.raw, reply.raw, reply, undefined)
      void reply.code(failure.status).type(jsonType).send(errorBody(failure))
    },
  }).withTypeProvider<TypeBoxTypeProvider>()

  app.decorateRequest('response', null)
  app.decorateRequest('caller', null)
  app.removeAllContentTypeParsers()
  for (const type of bodyTypes)
    app.addContentTypeParser(type, (request: FastifyRequest, payload: IncomingMessage) =>
      bodies.read(payload, request.getDecorator('response'), type),
    )

  const routes: Route[] = []
  app.addHook('onRoute', forbidUndeclaredQuery)
  app.addHook('onRoute', (route) => void routes.push({ ...route }))
  function refuseRoute(request: FastifyRequest, reply: FastifyReply): never {
    // A path such as /api/v1/kv/batch is also that of a key, so compare it both with and without the key rewritten.
    const [keyed, plain] = [request.url, encodePathKey(request.originalUrl, false)].map((url) => url.split('?')[0]!)
    const matches = routes.filter(({ url }) =>
      /:(key|prefix|user)$/.test(url) ? keyed!.startsWith(url.slice(0, url.indexOf(':'))) : plain === url,
    )
    if (matches.length === 0)
      throw new RequestError('CASKADE_NO_ROUTE', 'there is no such path: /openapi.json lists all paths')
    const allowed = [...new Set(matches.flatMap(({ method }) => method))].sort().join(', ')
    reply.header('allow', allowed)
    throw new RequestError(
      'CASKADE_METHOD_NOT_ALLOWED',
      `the method must be one of ${allowed} for this path, got ${request.method}`,
    )
  }

  async function callerOf(request: FastifyRequest): Promise<Caller | null> {
    const { raw, headers, routeOptions } = request
    checks.checkAccess(raw, request.originalUrl, routeOf(request))
    if (isPublic(routeOptions.config, isLocalRequest(raw), headers.authorization)) return null
    return logins.authenticateSync(raw) ?? logins.logIn(raw)
  }

  app.addHook('onRequest', async (request, reply) => {
    try {
      request.caller = await callerOf(request)
    } catch (error) {
      const { code } = error as RequestError
      if (code === 'CASKADE_BAD_REQUEST') reply.header('connection', 'close')
      if (code === 'CASKADE_UNAUTHORIZED') reply.header('www-authenticate', challengesFor(request.raw))
      throw error
    }
    if (request.is404) refuseRoute(request, reply)
    checks.checkSupported(request.raw, routeOf(request))
    request.setDecorator('response', reply.raw)
  })

  app.addHook('preValidation', (request, _reply, done) => {
    checkUnreadInput(request, routeOf(request), options.router)
    done()
  })

  // Check permissions only after the body has been read, because they may change while a slow body is arriving.
  app.addHook('preHandler', (request, reply, done) => {
    const { caller, method } = request
    const { command, aclChecks, isAudited, isStreaming } = routePermissionOf(method, routeOf(request))
    checks.checkOpen(method, routeOf(request))
    if (isStreaming === true) checks.abortIfClosed(routeOf(request), reply.raw)
    if (caller === null || command === undefined) return done()
    // Finding the further checks may reject the body, which must not hide that the whole route is forbidden.
    if (aclChecks !== undefined) caller.check(command)
    const required = aclChecks?.(request, options.router) ?? []
    caller.check(command, required)
    if (isAudited === true) caller.audit(`${method} ${routeOf(request)}`)
    if (isStreaming === true) caller.abortIfRevoked(command, required, reply.raw)
    done()
  })

  app.addHook('onSend', async (request, reply, payload) => {
    if (reply.statusCode < 400) {
      checks.checkOpen(request.method, routeOf(request), true)
      responseRules.checkRoom(request.method, routeOf(request), payload)
    }
    responseRules.beforeSend(request.raw, reply.raw, reply, payload)
    return payload
  })

  app.addHook('onResponse', async (request, reply) => {
    responseRules.recordSent(request.method, routeOf(request), reply.statusCode, reply.elapsedTime)
    // A refused login is slow on purpose.
    if (routeOf(request) === recordRoute && request.caller !== null)
      responseRules.logIfSlow(request.raw, decodePathKey((request.params as { key: string }).key), reply.elapsedTime)
  })

  app.setErrorHandler((error, request, reply) =>
    reply.send(responseRules.renderError(error, request.raw, routeOf(request), reply)),
  )

  const plugins = [
    recordRoutes(options),
    batchRoutes(options),
    listRoute(options),
    collectionRoute(options),
    clearRoute(options, port, responseRules),
    indexRoutes(options.router.indexes, options.router.store.clock),
    historyRoutes(options, port),
    userRoutes(options.users),
    bucketRoutes(options.router.buckets),
    checkpointRoute(options.backups),
    nodeRoutes(options.probes),
    clusterRoutes(options.cluster),
    memberRoutes(options.members),
    giveUpRoute(options.giveUpCoordinator),
    upgradeRoutes(options.members.upgrade),
    scrubRoutes(options.scrub),
    compactionRoutes(options.compaction, options.diskUsage),
    pageRoutes(options),
    openApiRoute(routes, options.version, options.users),
  ]
  for (const plugin of plugins) await app.register(plugin)
  await app.ready()

  const direct = new DirectRoute(options, checks, logins, bodies, responseRules)
  return { routing: app.routing, direct: options.limits?.hasDirectRoute === false ? undefined : direct }
}
