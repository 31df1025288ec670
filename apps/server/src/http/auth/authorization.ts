import { isUtf8 } from 'node:buffer'
import { hash, timingSafeEqual } from 'node:crypto'
import { isLoopback } from '../../config/loopback.js'
import type { RequestHead } from '../input/request-head.js'

const digest = (text: string) => hash('sha256', text, 'buffer')

/** Compares digests in constant time, so that the timing does not reveal the password. */
const matchesDigest = (text: string, expected: Buffer): boolean => timingSafeEqual(digest(text), expected)

/**
 * Returns a function that checks an `Authorization` header against the password. It accepts `Bearer <password>`, or
 * `Basic` with any user name.
 */
export function passwordChecker(password: string): (header: string | undefined) => boolean {
  const exact = digest(password)
  // Compare bearer tokens with the trimmed password, because HTTP strips whitespace from both ends of a header value.
  const trimmed = digest(password.replace(/^[ \t]+|[ \t]+$/g, ''))
  return (header) => {
    const [, scheme, credential] = /^(bearer|basic)[ \t]+([^ \t](?:.*[^ \t])?)[ \t]*$/is.exec(header ?? '') ?? []
    if (credential === undefined) return false
    // Try both encodings. Node decodes headers as Latin-1, which `fetch` and Python send, but curl and HAProxy send
    // UTF-8.
    if (scheme!.toLowerCase() === 'bearer')
      return matchesDigest(credential, trimmed) || matchesDigest(Buffer.from(credential, 'latin1').toString(), trimmed)
    const pair = Buffer.from(credential, 'base64')
    const colon = pair.indexOf(':')
    if (colon === -1) return false
    return (
      matchesDigest(pair.toString('utf8', colon + 1), exact) || matchesDigest(pair.toString('latin1', colon + 1), exact)
    )
  }
}

/**
 * Extracts the user name and password from a `Basic` authorization header. The password is returned as UTF-8, even if
 * the client sent Latin-1.
 */
export function basicLogin(header: string | undefined): { name: string; password: Buffer } | undefined {
  const pair = Buffer.from(/^basic[ \t]+(.*)/is.exec(header ?? '')?.[1] ?? '', 'base64')
  const colon = pair.indexOf(':')
  if (colon === -1) return undefined
  const passwordBytes = pair.subarray(colon + 1)
  return {
    name: pair.toString('latin1', 0, colon),
    password: isUtf8(passwordBytes) ? passwordBytes : Buffer.from(passwordBytes.toString('latin1')),
  }
}

/**
 * Returns the host that a request names, without the port. An absolute URL takes precedence over the `Host` header (RFC
 * 9112, section 3.2). Returns `undefined` if there are several `Host` headers, or if an HTTP/1.1 request has none.
 */
export function requestedHost(request: RequestHead, target: string): string | undefined {
  const { rawHeaders } = request
  let hosts = 0
  for (let i = 0; i < rawHeaders.length; i += 2)
    if (rawHeaders[i]!.length === 4 && /^host$/i.test(rawHeaders[i]!)) hosts++
  if (hosts > 1 || (hosts === 0 && request.httpVersion === '1.1')) return undefined
  const inTarget = target[0] === '/' ? undefined : /^https?:\/\/([^/?]*)/i.exec(target)?.[1]
  const host = inTarget ?? request.headers.host ?? ''
  return host.replace(/:\d*$/, '')
}

/**
 * Whether a browser sent this request on behalf of another site (CSRF). Such a request carries the password that the
 * user entered for the admin page. Browsers send `Sec-Fetch-Site` only over HTTPS and to loopback addresses, but they
 * send `Origin` with every write.
 */
export function isFromOtherSite({ headers }: RequestHead): boolean {
  const { 'sec-fetch-site': site, origin, host } = headers
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && origin.replace(/^https?:\/\//, '') !== host
}

const proxyHeaders = ['forwarded', 'via', 'x-forwarded-for', 'x-real-ip']

/** Whether a request comes from this machine. One that a proxy on this machine has passed on does not. */
export const isLocalRequest = ({ socket, headers }: Pick<RequestHead, 'socket' | 'headers'>): boolean =>
  isLoopback(socket.remoteAddress ?? '') && proxyHeaders.every((name) => headers[name] === undefined)

/**
 * Whether a request may skip authentication. A remote health probe that does send credentials is authenticated, and
 * then gets more details.
 */
export function isPublic(config: object, isLocal: boolean, authorization: string | undefined): boolean {
  const { openOnLoopback, isProbe, isPageFile } = config as Record<string, boolean | undefined>
  return (
    isPageFile === true || (openOnLoopback === true && isLocal) || (isProbe === true && authorization === undefined)
  )
}

/**
 * Returns the `WWW-Authenticate` headers of a refusal, one per scheme, because browsers read only the first in a header.
 * The admin page has its own login form, so its requests get no `Basic` challenge, which would open the browser's.
 */
export const challengesFor = ({ headers }: RequestHead): string[] => [
  'Bearer realm="caskade"',
  ...(headers['x-requested-with'] === 'XMLHttpRequest' ? [] : ['Basic realm="caskade", charset="UTF-8"']),
]
