import { RequestError } from './request-error.js'

/** A value of a query, which both ports take as JSON. The query itself checks its type. */
export function parseIndexValue<T>(name: string, json: Buffer): T {
  try {
    return JSON.parse(json.toString())
  } catch {
    throw new RequestError(
      'CASKADE_BAD_REQUEST',
      `${name} takes a value as JSON, so a string needs its quotes: "c42", 7, true`,
    )
  }
}
