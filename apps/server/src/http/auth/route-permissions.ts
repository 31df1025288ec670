import type { FastifyRequest } from 'fastify'
import { decodePathKey } from '../../keyspace/percent-bytes.js'
import { type AclCheck, keyPermission, keysOfIndex, keysUnder, valueChecks } from '../../redis/acl-checks.js'
import { BucketSettings } from '../../routing/buckets/bucket-schema.js'
import type { Router } from '../../routing/router.js'
import { readJsonBody } from '../input/json-body.js'
import { storedKeyCheck } from './caller.js'

export interface RoutePermission {
  /**
   * The Redis command that the user must be allowed to run. If absent, any authenticated user reaches the handler, and
   * keys are checked per operation.
   */
  readonly command?: string
  /** Returns the additional ACL checks for a request. Called after the request has been validated. */
  readonly aclChecks?: (request: FastifyRequest, router: Router) => AclCheck[]
  /** Whether the request and its user are logged for auditing. */
  readonly isAudited?: boolean
  /** Whether the response is an endless stream, which is aborted if the user loses the permission. */
  readonly isStreaming?: boolean
}

const param = ({ params }: FastifyRequest, name: string) => (params as Record<string, string>)[name]!
const prefixOf = ({ query }: FastifyRequest) => Buffer.from((query as { prefix?: string }).prefix ?? '', 'latin1')
const prefixChecks: RoutePermission['aclChecks'] = (request) => [keysUnder(prefixOf(request))]
/** Clearing a prefix also requires read permission, because the response reveals the number of keys. */
const clearChecks: RoutePermission['aclChecks'] = (request) => [
  keysUnder(prefixOf(request), keyPermission.read | keyPermission.write),
]
const listChecks: RoutePermission['aclChecks'] = (request, router) => [
  ...prefixChecks(request, router),
  ...valueChecks((request.query as { values?: boolean }).values !== false),
]
const indexChecks: RoutePermission['aclChecks'] = (request, router) => [keysOfIndex(router, param(request, 'name'))]
/** A size limit may delete any key of its bucket. */
const limitChecks: RoutePermission['aclChecks'] = (request) =>
  readJsonBody(request, BucketSettings).maxBytes
    ? [keysUnder(decodePathKey(param(request, 'prefix')), keyPermission.write)]
    : []

const anyUser: RoutePermission = {}
const byOperations: RoutePermission = {}
/** collection-route.ts checks the permission itself, once it knows the collection's type. */
const byCollectionType: RoutePermission = {}
const infoAccess: RoutePermission = { command: 'info' }
const audited = (command: string): RoutePermission => ({ command, isAudited: true })
const adminAccess = audited('config|set')

/** The permission that each method and route requires. See docs/reference/acl.md#over-http. */
export const routePermissions: Readonly<Record<string, RoutePermission>> = {
  'GET /api/v1/kv/:key': byOperations,
  'PUT /api/v1/kv/:key': byOperations,
  'DELETE /api/v1/kv/:key': byOperations,
  'POST /api/v1/kv/batch': byOperations,
  'POST /api/v1/kv/batch/write': byOperations,
  'POST /api/v1/transactions': byOperations,
  'POST /api/v1/collections/members': byCollectionType,
  'GET /api/v1/kv': { command: 'caskade.scan', aclChecks: listChecks },
  'POST /api/v1/kv/batch/clear': { command: 'caskade.clear', aclChecks: clearChecks, isAudited: true },
  'GET /api/v1/explain/:key': {
    command: 'get',
    aclChecks: (request) => [storedKeyCheck(decodePathKey(param(request, 'key')), keyPermission.read)],
  },
  'GET /api/v1/indexes': { command: 'caskade.index|list' },
  'GET /api/v1/indexes/:name': { command: 'caskade.index|list' },
  'PUT /api/v1/indexes/:name': audited('caskade.index|create'),
  'DELETE /api/v1/indexes/:name': audited('caskade.index|drop'),
  'GET /api/v1/indexes/:name/records': { command: 'caskade.query', aclChecks: indexChecks },
  'GET /api/v1/indexes/:name/check': { command: 'caskade.index|check', aclChecks: indexChecks },
  'GET /api/v1/history': { command: 'caskade.history|status' },
  'PUT /api/v1/history': audited('caskade.history|on'),
  'DELETE /api/v1/history': audited('caskade.history|off'),
  'GET /api/v1/changes': { command: 'caskade.history|read', aclChecks: prefixChecks, isStreaming: true },
  'GET /api/v1/users': { command: 'acl|list' },
  'GET /api/v1/users/:user': { command: 'acl|getuser' },
  'PUT /api/v1/users/:user': { command: 'acl|setuser' },
  'DELETE /api/v1/users/:user': { command: 'acl|deluser' },
  'GET /api/v1/buckets': infoAccess,
  'GET /api/v1/buckets/:prefix': infoAccess,
  'PUT /api/v1/buckets/:prefix': { ...adminAccess, aclChecks: limitChecks },
  'DELETE /api/v1/buckets/:prefix': adminAccess,
  'POST /api/v1/bucket-plans': adminAccess,
  'POST /api/v1/checkpoint': audited('save'),
  'POST /api/v1/checkup': { command: 'config|get' },
  'GET /api/v1/status': infoAccess,
  'GET /api/v1/cluster': infoAccess,
  'GET /api/v1/cluster/slots': { command: 'cluster|slots' },
  'GET /api/v1/cluster/moves': infoAccess,
  'GET /api/v1/cluster/replicas': infoAccess,
  'GET /api/v1/cluster/check': infoAccess,
  'GET /api/v1/cluster/compaction': infoAccess,
  'GET /api/v1/cluster/disk-usage': infoAccess,
  'GET /api/v1/cluster/upgrade': infoAccess,
  'POST /api/v1/cluster/changes': adminAccess,
  'POST /api/v1/cluster/maintenance': adminAccess,
  'POST /api/v1/cluster/replicas': adminAccess,
  'POST /api/v1/cluster/join': adminAccess,
  'POST /api/v1/cluster/give-up': adminAccess,
  'POST /api/v1/cluster/check': adminAccess,
  'POST /api/v1/cluster/compaction': adminAccess,
  'POST /api/v1/cluster/upgrade/finish': adminAccess,
  'GET /metrics': infoAccess,
  'GET /livez': anyUser,
  'GET /readyz': anyUser,
  'GET /openapi.json': anyUser,
  'GET /': anyUser,
  'GET /page/index.js': anyUser,
  'GET /page/index.css': anyUser,
  'GET /page/icon.svg': anyUser,
  'GET /page/user': anyUser,
  'GET /page/events': { ...infoAccess, isStreaming: true },
  'DELETE /page/demo-nodes/:node(^\\d+$)': adminAccess,
}

/** Returns the permission for a route. A route that is missing from the table requires administrator access. */
export const routePermissionOf = (method: string, route: string): RoutePermission =>
  routePermissions[`${method === 'HEAD' ? 'GET' : method} ${route}`] ?? adminAccess
