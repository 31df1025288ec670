import { isUtf8 } from 'node:buffer'
import { createHash, timingSafeEqual } from 'node:crypto'
import type { RequestHead } from './request-head.js'

const digest = (text: string) => createHash('sha256').update(text).digest()

/** The time of a comparison does not depend on the password. */
const matchesDigest = (text: string, expected: Buffer): boolean => timingSafeEqual(digest(text), expected)

/** Checks an `Authorization` header: `Bearer <password>`, or `Basic` with any user name. */
export function passwordChecker(password: string): (header: string | undefined) => boolean {
  const exact = digest(password)
  // A header loses the blanks at its ends.
  const trimmed = digest(password.replace(/^[ \t]+|[ \t]+$/g, ''))
  return (header) => {
    const [, scheme, credential] = /^(bearer|basic)[ \t]+([^ \t](?:.*[^ \t])?)[ \t]*$/is.exec(header ?? '') ?? []
    if (credential === undefined) return false
    // Node decodes headers as latin1. That is what `fetch` and Python send, while curl and haproxy send UTF-8.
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

/** Of an `Authorization` header with `Basic`. The password is UTF-8, also if the client has sent latin1. */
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
 * The host that a request names, without the port. An absolute URL has precedence over the `Host` header (RFC 9112,
 * section 3.2). `undefined` if there are several `Host` headers, or none with HTTP/1.1.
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
 * Whether a page of another site has made a browser send the request. The browser adds the password that its user has typed
 * for the admin page. It sends `Sec-Fetch-Site` only over HTTPS and to loopback addresses, but `Origin` with every write.
 */
export function isFromOtherSite({ headers }: RequestHead): boolean {
  const { 'sec-fetch-site': site, origin, host } = headers
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && origin.replace(/^https?:\/\//, '') !== host
}

/** Whether a request needs no password. A probe that comes with one is checked, and then gets more details. */
export function isPublic(config: object, isLocal: boolean, authorization: string | undefined): boolean {
  const { openOnLoopback, isProbe } = config as { openOnLoopback?: boolean; isProbe?: boolean }
  return (openOnLoopback === true && isLocal) || (isProbe === true && authorization === undefined)
}
