import { Glob } from '../../src/redis/glob.js'
import { bytesOf } from '../api/key-encoding.js'
import { listKeys } from '../api/record-reads.js'

/** Start of a result page: list the keys after `cursor`, then skip the first `skip` of them. */
export interface SearchPosition {
  cursor?: string
  skip: number
}

export interface KeySearchResult {
  keys: string[]
  next?: SearchPosition
  /** Whether the search reached its request limit, or was superseded, before it had filled a page of results. */
  isTruncated?: boolean
}

const keysPerPage = 50
const keysPerRequest = 1000
/** Maximum number of requests for one result page, so that a pattern with few matches does not keep the node busy. */
const requestsMax = 50

let latestSearch = 0

/** Returns one page of the keys that begin with `text`, or that match it as a Redis glob pattern. */
export async function findKeys(text: string, from?: SearchPosition): Promise<KeySearchResult> {
  const search = ++latestSearch
  const wildcardAt = text.search(/[*?[\\]/)
  const isPattern = wildcardAt !== -1
  const prefix = isPattern ? text.slice(0, wildcardAt) : text
  const matches = isPattern ? matcherOf(text) : () => true
  const keys: string[] = []
  let position = from ?? { skip: 0 }
  for (let requests = 0; requests < requestsMax && search === latestSearch; requests++) {
    const { cursor, skip } = position
    const listed = await listKeys(prefix, isPattern ? keysPerRequest : keysPerPage, cursor)
    for (const [at, key] of listed.keys.entries()) {
      if (at < skip || !matches(bytesOf(key))) continue
      if (keys.length === keysPerPage) return { keys, next: { cursor, skip: at } }
      keys.push(key)
    }
    if (listed.cursor === undefined) return { keys }
    position = { cursor: listed.cursor, skip: 0 }
    if (!isPattern && keys.length === keysPerPage) return { keys, next: position }
  }
  return { keys, next: position, isTruncated: true }
}

/** Accepts the keys that match the pattern, or that begin with its text. */
function matcherOf(text: string): (key: Uint8Array) => boolean {
  const pattern = new TextEncoder().encode(text)
  const glob = Glob.compile(pattern)
  if (!(glob instanceof Glob)) throw new Error(`This is not a valid pattern: ${glob.reason}.`)
  return (key) => glob.matches(key) || pattern.every((byte, at) => key[at] === byte)
}
