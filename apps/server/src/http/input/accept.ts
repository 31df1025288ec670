import Negotiator from 'negotiator'
import { RequestError } from '../../keyspace/request-error.js'

/**
 * Returns the offered media type that an `Accept` header prefers, the first offered type if the header has no
 * preference, or `undefined` if it allows none.
 */
export function acceptedType<T extends string>(
  accept: string | undefined,
  offered: readonly [T, ...T[]],
): T | undefined {
  if (accept === undefined || accept === '*/*' || accept.trim() === '') return offered[0]
  // Strip all parameters except `q`. A parameter such as `charset` would rule out a type that is offered without it.
  const ranges = accept.replace(/;(?!\s*q=)[^;,]*/gi, '')
  return new Negotiator({ headers: { accept: ranges } }).mediaType([...offered]) as T | undefined
}

/** Like `acceptedType`, but throws if the header allows no offered type. */
export function preferredType<T extends string>(accept: string | undefined, offered: readonly [T, ...T[]]): T {
  const best = acceptedType(accept, offered)
  if (best === undefined)
    throw new RequestError('CASKADE_NOT_ACCEPTABLE', `Accept must allow ${offered.join(' or ')}, got "${accept}"`)
  return best
}

const cachedMax = 64

/**
 * Returns a cached version of `preferredType`. A client sends the same header with every request, and parsing it takes
 * longer than reading a key.
 */
export function typeChooser<const T extends string>(offered: readonly [T, ...T[]]): (accept: string | undefined) => T {
  const cache = new Map<string | undefined, T>()
  return (accept) => {
    let type = cache.get(accept)
    if (type !== undefined) return type
    type = preferredType(accept, offered)
    if (cache.size === cachedMax) cache.clear()
    cache.set(accept, type)
    return type
  }
}
