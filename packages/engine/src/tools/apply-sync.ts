import { isThenable } from './argument-types.js'

/**
 * Calls the function passed to `atomic`. Throws a `TypeError` if it is asynchronous, because part of it would run after
 * the batch has ended.
 */
export function applySync<T>(apply: () => T): T {
  const result = apply()
  if (!isThenable(result)) return result
  result.then(undefined, () => {})
  throw new TypeError('the function given to atomic() returned a promise: it must be synchronous. Nothing was written')
}
