import { parseJson } from '@caskade/engine/internal'
import { RequestError } from './request-error.js'

/**
 * Parses a value of an index query, which both the HTTP and Redis ports accept as JSON. The query checks the value's
 * type later.
 */
export function parseIndexValue<T>(name: string, json: Buffer): T {
  try {
    return parseJson(json) as T
  } catch {
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `${name} must be a JSON value, such as 7, true or "c42" (a string needs its quotes)`,
    )
  }
}
