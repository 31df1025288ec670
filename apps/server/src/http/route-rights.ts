import type { FastifyRequest } from 'fastify'
import { revealKey } from '../keyspace/percent-bytes.js'
import { type AclCheck, keyPermission, keysOfIndex, keysUnder, valueChecks } from '../redis/acl-checks.js'
import type { Router } from '../routing/router.js'
import { storedKeyUse } from './caller.js'

export interface RouteRight {
  /** The Redis command whose right it needs. Absent: a login is enough, and the router checks each operation. */
  readonly command?: string
  /** Called when the request has been validated. */
  readonly uses?: (request: FastifyRequest, router: Router) => AclCheck[]
  /** The log tells who has asked for it. */
  readonly isAudited?: boolean
  /** Its answer does not end by itself. */
  readonly isEndless?: boolean
}

const param = ({ params }: FastifyRequest, name: string) => (params as Record<string, string>)[name]!
const prefixOf = ({ query }: FastifyRequest) => Buffer.from((query as { prefix?: string }).prefix ?? '', 'latin1')
const prefixInQuery: RouteRight['uses'] = (request) => [keysUnder(prefixOf(request))]
/** The answer tells how many keys there were. */
const cleared: RouteRight['uses'] = (request) => [
  keysUnder(prefixOf(request), keyPermission.read | keyPermission.write),
]
const listed: RouteRight['uses'] = (request, router) => [
  ...prefixInQuery(request, router),
  ...valueChecks((request.query as { values?: boolean }).values !== false),
]
const indexInPath: RouteRight['uses'] = (request, router) => [keysOfIndex(router, param(request, 'name'))]

const anyUser: RouteRight = {}
const byOperations: RouteRight = {}
/** collection-route.ts checks the command for the type that it finds. */
const byCollectionType: RouteRight = {}
const looks: RouteRight = { command: 'info' }
const changes = (command: string): RouteRight => ({ command, isAudited: true })
const administers = changes('config|set')

/** By method and route: docs/operations/users.md#over-http. */
export const routeRights: Readonly<Record<string, RouteRight>> = {
  'GET /api/v1/kv/:key': byOperations,
  'PUT /api/v1/kv/:key': byOperations,
  'DELETE /api/v1/kv/:key': byOperations,
  'POST /api/v1/kv/batch': byOperations,
  'POST /api/v1/kv/batch/write': byOperations,
  'POST /api/v1/transactions': byOperations,
  'POST /api/v1/collections/members': byCollectionType,
  'GET /api/v1/kv': { command: 'caskade.scan', uses: listed },
  'POST /api/v1/kv/batch/clear': { command: 'caskade.clear', uses: cleared, isAudited: true },
  'GET /api/v1/explain/:key': {
    command: 'get',
    uses: (request) => [storedKeyUse(revealKey(param(request, 'key')), keyPermission.read)],
  },
  'GET /api/v1/indexes': { command: 'caskade.index|list' },
  'GET /api/v1/indexes/:name': { command: 'caskade.index|list' },
  'PUT /api/v1/indexes/:name': changes('caskade.index|create'),
  'DELETE /api/v1/indexes/:name': changes('caskade.index|drop'),
  'GET /api/v1/indexes/:name/records': { command: 'caskade.query', uses: indexInPath },
  'GET /api/v1/indexes/:name/check': { command: 'caskade.index|check', uses: indexInPath },
  'GET /api/v1/history': { command: 'caskade.history|status' },
  'PUT /api/v1/history': changes('caskade.history|on'),
  'DELETE /api/v1/history': changes('caskade.history|off'),
  'GET /api/v1/changes': { command: 'caskade.history|read', uses: prefixInQuery, isEndless: true },
  'GET /api/v1/users': { command: 'acl|list' },
  'GET /api/v1/users/:user': { command: 'acl|getuser' },
  'PUT /api/v1/users/:user': { command: 'acl|setuser' },
  'DELETE /api/v1/users/:user': { command: 'acl|deluser' },
  'GET /api/v1/buckets': looks,
  'GET /api/v1/buckets/:prefix': looks,
  'PUT /api/v1/buckets/:prefix': administers,
  'DELETE /api/v1/buckets/:prefix': administers,
  'POST /api/v1/checkpoint': changes('save'),
  'POST /api/v1/checkup': { command: 'config|get' },
  'GET /api/v1/status': looks,
  'GET /api/v1/cluster': looks,
  'GET /api/v1/cluster/slots': { command: 'cluster|slots' },
  'GET /api/v1/cluster/moves': looks,
  'GET /api/v1/cluster/replicas': looks,
  'GET /api/v1/cluster/check': looks,
  'GET /api/v1/cluster/compaction': looks,
  'GET /api/v1/cluster/upgrade': looks,
  'POST /api/v1/cluster/changes': administers,
  'POST /api/v1/cluster/maintenance': administers,
  'POST /api/v1/cluster/replicas': administers,
  'POST /api/v1/cluster/join': administers,
  'POST /api/v1/cluster/give-up': administers,
  'POST /api/v1/cluster/check': administers,
  'POST /api/v1/cluster/compaction': administers,
  'POST /api/v1/cluster/upgrade/finish': administers,
  'GET /metrics': looks,
  'GET /livez': anyUser,
  'GET /readyz': anyUser,
  'GET /openapi.json': anyUser,
  'GET /': anyUser,
  'GET /page/index.js': anyUser,
  'GET /page/index.css': anyUser,
  'GET /page/icon.svg': anyUser,
  'GET /page/user': anyUser,
  'GET /page/events': { ...looks, isEndless: true },
  'DELETE /page/demo-nodes/:node(^\\d+$)': administers,
}

/** A route that the table lacks is for administrators. */
export const rightOf = (method: string, route: string): RouteRight =>
  routeRights[`${method === 'HEAD' ? 'GET' : method} ${route}`] ?? administers
