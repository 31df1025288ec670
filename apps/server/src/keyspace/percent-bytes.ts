import { RequestError } from './request-error.js'

const hexValue = (code: number): number =>
  code >= 0x30 && code <= 0x39
    ? code - 0x30
    : code >= 0x41 && code <= 0x46
      ? code - 0x37
      : code >= 0x61 && code <= 0x66
        ? code - 0x57
        : -1

/**
 * Decodes percent-encoded text to bytes, which need not be UTF-8. With `plusIsSpace`, `+` is a space, as in query
 * strings.
 */
export function percentDecode(text: string, plusIsSpace = false): Buffer {
  // Node decodes URLs as latin1: one character is one byte.
  const bytes = Buffer.allocUnsafe(text.length)
  let length = 0
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code === 0x25) {
      const high = hexValue(text.charCodeAt(i + 1))
      const low = hexValue(text.charCodeAt(i + 2))
      if (high < 0 || low < 0)
        throw new RequestError(
          'CASKADE_BAD_REQUEST',
          `a "%" in the URL must be followed by two hexadecimal digits, got "${text.slice(i + 1, i + 3)}"`,
        )
      bytes[length++] = high * 16 + low
      i += 2
    } else bytes[length++] = plusIsSpace && code === 0x2b ? 0x20 : code
  }
  return length === text.length ? bytes : bytes.subarray(0, length)
}

/** Percent-encodes bytes for use in a URL path or query value. Slashes are left unescaped. */
export function percentEncode(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) {
    const character = String.fromCharCode(byte)
    text += /[A-Za-z0-9_.~/-]/.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`
  }
  return text
}

/** Matches the API paths that are followed by a key, a bucket prefix or a user name. */
const keyPrefix = /^\/api\/v1\/(?:kv|explain|buckets|users)\//
/** A path that matches no route. */
const noPath = '/-'

/**
 * Rewrites a URL before routing, replacing the key (everything after `keyPrefix`) with its base64url encoding. The HTTP
 * router decodes paths as UTF-8 and splits them at `/`, but a key can be any bytes.
 *
 * A path with invalid percent-encoding is left unchanged, and matches no route. `keyed` says whether requests with this
 * HTTP method have a key in the path.
 */
export function encodePathKey(target: string, keyed = true): string {
  // Proxies send absolute URLs.
  const url = target.replace(/^https?:\/\/[^/?]*/i, '')
  const query = url.indexOf('?')
  const path = query === -1 ? url : url.slice(0, query)
  const search = query === -1 ? '' : url.slice(query)
  // Reject percent-encoding in a path that has no key, by rewriting it to a path without a route. The HTTP router could
  // otherwise decode it into a route that needs no password.
  const prefix = keyed ? keyPrefix.exec(path)?.[0] : undefined
  if (prefix === undefined) return path.includes('%') ? noPath : url
  if (/%(?![0-9a-f]{2})/i.test(path)) return url
  // The `~` keeps the segment non-empty, so that an empty key also matches the route.
  return `${prefix}~${percentDecode(path.slice(prefix.length)).toString('base64url')}${search}`
}

export function decodePathKey(segment: string): Buffer {
  return Buffer.from(segment.slice(1), 'base64url')
}

/**
 * Parses a query string. Values are returned as latin1 text, for `Buffer.from(value, 'latin1')`, because a key prefix
 * can be any bytes.
 */
export function parseQuery(text: string): Record<string, string> {
  const parsed: Record<string, string> = Object.create(null)
  for (const pair of text.split('&')) {
    if (pair === '') continue
    const equals = pair.indexOf('=')
    const name = percentDecode(equals === -1 ? pair : pair.slice(0, equals), true).toString('latin1')
    if (name in parsed)
      throw new RequestError('CASKADE_BAD_REQUEST', `the query parameter "${name}" must not be given twice`)
    parsed[name] = equals === -1 ? '' : percentDecode(pair.slice(equals + 1), true).toString('latin1')
  }
  return parsed
}
