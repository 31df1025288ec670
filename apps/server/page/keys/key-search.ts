import { Glob } from '../../src/redis/glob.js'
import { BadRequestError, bucketOf, bytesOf, listBuckets, listKeys, readRecord } from '../api.js'

/** Start of a result page: list the keys after `cursor`, then skip the first `skip` of them. */
export interface SearchPosition {
  cursor?: string
  skip: number
  /** In a scan of a multi-master bucket: the hash slots that the listing covers. */
  slots?: SlotRange
}

interface SlotRange {
  first: number
  count: number
}

export interface KeySearchResult {
  keys: string[]
  next?: SearchPosition
  /** Whether the search reached its request limit, or was superseded, before it had filled a page of results. */
  isTruncated?: boolean
  /** Whether the search would scan a multi-master bucket, and has only looked for a key with exactly this name. */
  needsScan?: boolean
}

export const slotCount = 16_384
const keysPerPage = 50
const keysPerRequest = 1000
/** Maximum number of requests for one result page, so that a pattern with few matches does not keep the node busy. */
const requestsMax = 50
/** A scan begins with few slots, and doubles their number after each request that was faster than `quickMs`. */
const firstSlots: SlotRange = { first: 0, count: 16 }
const quickMs = 250

let latestSearch = 0

/**
 * Returns one page of the keys that begin with `text`, or that match it as a Redis glob pattern. It scans a
 * multi-master bucket only if `mayScan`.
 */
export async function findKeys(text: string, mayScan: boolean, from?: SearchPosition): Promise<KeySearchResult> {
  const search = ++latestSearch
  const wildcardAt = text.search(/[*?[\\]/)
  const isPattern = wildcardAt !== -1
  const prefix = isPattern ? text.slice(0, wildcardAt) : text
  const matches = isPattern ? matcherOf(text) : () => true
  const buckets = text === '' ? [] : await listBuckets()
  const enclosing = bucketOf(buckets, encodeURIComponent(prefix))
  // The keys of a multi-master bucket are unordered, so the node reads all of them to find those with a longer prefix.
  const isSliced = enclosing?.kind === 'multi-master' && enclosing.prefix !== prefix
  const hasMultiMaster = buckets.some((bucket) => bucket.kind === 'multi-master' && bucket.prefix.startsWith(prefix))
  if (!mayScan && (isSliced || (isPattern && hasMultiMaster))) {
    const key = encodeURIComponent(text)
    // A user may be allowed to list keys, but not to read them.
    return { keys: (await readRecord(key).catch(() => null)) === null ? [] : [key], needsScan: true }
  }
  const keys: string[] = []
  let position = from ?? { skip: 0, ...(isSliced && { slots: firstSlots }) }
  for (let requests = 0; requests < requestsMax && search === latestSearch; requests++) {
    const { cursor, skip, slots } = position
    const beganMs = performance.now()
    const limit = isPattern ? keysPerRequest : keysPerPage
    const range = slots && `${slots.first}-${Math.min(slots.first + slots.count, slotCount) - 1}`
    const listed = await listKeys(prefix, limit, cursor, range).catch((error: unknown) => {
      if (slots === undefined || !(error instanceof BadRequestError)) throw error
    })
    if (listed === undefined) {
      // The cluster's protocol is too old for slots, or the bucket has just changed.
      position = { skip: 0 }
      keys.length = 0
      continue
    }
    for (const [at, key] of listed.keys.entries()) {
      if (at < skip || !matches(bytesOf(key))) continue
      if (keys.length === keysPerPage) return { keys, next: { cursor, skip: at, slots } }
      keys.push(key)
    }
    if (listed.cursor !== undefined) {
      position = { cursor: listed.cursor, skip: 0, slots }
      if (!isPattern && keys.length === keysPerPage) return { keys, next: position }
    } else if (slots !== undefined && slots.first + slots.count < slotCount) {
      const count = performance.now() - beganMs < quickMs ? 2 * slots.count : slots.count
      position = { skip: 0, slots: { first: slots.first + slots.count, count } }
    } else return { keys }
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
