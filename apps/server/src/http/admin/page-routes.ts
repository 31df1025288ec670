import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import type { FastifyPluginAsync } from 'fastify'
import { type LiveView, viewersMax } from '../../admin/live/live-view.js'
import type { PageLogin } from '../../admin/live/update.js'
import { installedAsset } from '../../installed-files.js'
import { RequestError } from '../../keyspace/request-error.js'
import { keysUnder, readsAllKeys } from '../../redis/acl-checks.js'
import { literalStart } from '../../redis/glob.js'
import { readKeyRule } from '../../redis/users/rules.js'
import type { Users } from '../../redis/users/users.js'
import type { Caller } from '../auth/caller.js'
import { eventsType } from '../event-source.js'

export interface PageOptions {
  live: LiveView
  users: Users
  killDemoNode: ((node: number) => void) | undefined
}

/** Directory of the admin page's files. Vite builds them from `page/`, each with a compressed `.gz` copy. */
const directory = new URL('../../../bundle/', import.meta.url)
const files = [
  ['/', 'index.html', 'text/html'],
  ['/page/index.js', 'page/index.js', 'text/javascript'],
  ['/page/index.css', 'page/index.css', 'text/css'],
  ['/page/icon.svg', 'page/icon.svg', 'image/svg+xml'],
] as const

const readers = new Map(
  files
    .flatMap(([, name]) => [name, `${name}.gz`])
    .map((name) => [name, installedAsset(name, () => readFileSync(new URL(name, directory)))]),
)

function readPageFile(name: string): Uint8Array {
  try {
    return readers.get(name)!()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    throw new RequestError('CASKADE_NO_ROUTE', 'the admin page is not built: run "npm run build"')
  }
}

const headers = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'x-content-type-options': 'nosniff',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
}

/** Returns the literal beginnings of the user's key patterns under which it may list keys, the shortest first. */
function listablePrefixes(caller: Caller): string[] {
  const rules = caller.user.stored.selectors.flatMap(({ keys }) => keys)
  const starts = rules.map((rule) => literalStart(Buffer.from(readKeyRule(rule).pattern, 'latin1')).start)
  const allowed = starts.filter((start) => isUtf8(start) && caller.may('caskade.scan', [keysUnder(start)]))
  return [...new Set(allowed.map((start) => Buffer.from(start).toString()))].sort((a, b) => a.length - b.length)
}

/**
 * Registers the admin page at `/`, and its assets and endpoints under `/page/`. These paths are not part of the API.
 * The files hold no data, and need no login, because they show the login form.
 */
export function pageRoutes({ live, users, killDemoNode }: PageOptions): FastifyPluginAsync {
  return async (app) => {
    for (const [path, name, type] of files)
      app.get(path, { config: { isPageFile: true } }, async (request, reply) => {
        const acceptsGzip = /\bgzip\b(?!; ?q=0(\.0*)?(,|$))/.test(request.headers['accept-encoding'] ?? '')
        const bytes = readPageFile(acceptsGzip ? `${name}.gz` : name)
        if (acceptsGzip) reply.header('content-encoding', 'gzip')
        return reply.headers(headers).type(`${type}; charset=utf-8`).send(bytes)
      })

    app.get('/page/user', async ({ caller }, reply) => {
      const login: PageLogin = {
        name: caller!.user.name,
        hasOthers: users.hasOthers,
        mayLook: caller!.may('info'),
        mayWrite:
          caller!.may('set') &&
          caller!.user.stored.selectors.some(({ keys }) => keys.some((rule) => !rule.startsWith('%R~'))),
        maySwitchHistory: caller!.may('caskade.history|on') || caller!.may('caskade.history|off'),
        mayCreateIndex: caller!.may('caskade.index|create'),
        prefixes: listablePrefixes(caller!),
      }
      return reply.headers(headers).type('application/json').send(JSON.stringify(login))
    })

    app.get('/page/events', { exposeHeadRoute: false }, async ({ caller }, reply) => {
      if (live.isFull)
        throw new RequestError(
          'CASKADE_OVERLOADED',
          `this node already has the maximum of ${viewersMax} live viewers (admin pages and terminals): close one, or use another node`,
        )
      reply.hijack()
      // Without `x-accel-buffering`, nginx would buffer the events.
      reply.raw.writeHead(200, { ...headers, 'content-type': eventsType, 'x-accel-buffering': 'no' })
      live.add(reply.raw, () => caller!.may('caskade.scan', readsAllKeys()))
    })

    if (killDemoNode !== undefined)
      app.delete<{ Params: { node: string } }>('/page/demo-nodes/:node(^\\d+$)', async (request, reply) => {
        killDemoNode(Number(request.params.node))
        return reply.code(202).send()
      })
  }
}
