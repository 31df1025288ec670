import type { MemberPage } from '@caskade/engine/internal'
import type { Explanation } from '../../src/admin/cluster-schema.js'
import { memberJson, splitJson } from './json-split.js'
import { keyJson, keyOf } from './key-encoding.js'
import { hasCode, requestJson, requestText } from './request.js'
import { type Sibling, siblingOf } from './value-encoding.js'

export interface StoredRecord extends Sibling {
  version: number
  /** Causal context to pass to the next write. Present only in a multi-master bucket. */
  context?: string
  /** The key's siblings: values that were written concurrently. Present only if there are several. */
  siblings?: Sibling[]
  /** Type and member count, if the key holds a collection instead of a value. */
  collection?: { type: string; size: number }
}

export async function listKeys(
  prefix: string,
  limit: number,
  after?: string,
): Promise<{ keys: string[]; cursor?: string }> {
  const query = new URLSearchParams({
    values: 'false',
    limit: String(limit),
    ...(prefix && { prefix }),
    ...(after && { cursor: after }),
  })
  const { items, cursor } = await requestJson<{ items: { key: string }[]; cursor?: string }>(
    'GET',
    `api/v1/kv?${query}`,
  )
  return { keys: items.map(({ key }) => keyOf(key)), cursor }
}

/** Reads a record, or returns `null` if the key does not exist. */
export async function readRecord(key: string): Promise<StoredRecord | null> {
  const responseText = await requestText('POST', 'api/v1/kv/batch', {
    body: `{"keys":[${keyJson(key)}]}`,
    isWrite: false,
  })
  const item = splitJson(memberJson(responseText, 'items'))[0]!
  const { found, version, context, siblings, type, size, timestamp, expiresAt } = JSON.parse(item)
  if (!found) return null
  if (type !== undefined) return { type: 'text', text: '', version, timestamp, expiresAt, collection: { type, size } }
  return {
    ...siblingOf(item),
    version,
    context,
    siblings: siblings && splitJson(memberJson(item, 'siblings')).map(siblingOf),
  }
}

/** Reads one page of a collection's members, or returns `null` if the key holds no collection. */
export async function readMembers(key: string, cursor?: string): Promise<MemberPage | null> {
  const path = `api/v1/collections/members${cursor === undefined ? '' : `?cursor=${cursor}`}`
  try {
    return await requestJson('POST', path, { body: `{"key":${keyJson(key)}}`, isWrite: false })
  } catch (error) {
    if (hasCode(error, 'CASKADE_NOT_FOUND')) return null
    throw error
  }
}

export const explainKey = (key: string): Promise<Explanation> =>
  requestJson('GET', `api/v1/explain/${key.replaceAll('/', '%2F').replaceAll('?', '%3F')}`)
