// The admin page's requests to the node. The page holds keys as percent-encoded strings, because a key can contain any
// bytes.

import type { HistoryStatus } from '@caskade/engine'
import type { MemberPage } from '@caskade/engine/internal'
import type { Explanation } from '../src/admin/cluster-schema.js'
import type { PageLogin } from '../src/admin/live/update.js'
import type { BucketResponse } from '../src/routing/buckets/bucket-schema.js'
import { memberJson, splitJson } from './json-split.js'

export interface Value {
  type: 'text' | 'json' | 'base64'
  text: string
}

export interface Sibling extends Value {
  timestamp?: number
  expiresAt?: number
}

export interface StoredRecord extends Sibling {
  version: number
  /** Causal context to pass to the next write. Present only in a multi-master bucket. */
  context?: string
  /** The key's siblings: values that were written concurrently. Present only if there are several. */
  siblings?: Sibling[]
  /** Type and member count, if the key holds a collection instead of a value. */
  collection?: { type: string; size: number }
}

/**
 * Returns the absolute URL of `path`, without any password from the page's own URL, because `fetch` rejects credentials
 * in URLs.
 */
export const urlOf = (path: string): string => location.origin + location.pathname + path

async function request(method: string, path: string, body?: string, signal?: AbortSignal): Promise<Response> {
  const headers = body === undefined ? undefined : { 'content-type': 'application/json' }
  const response = await fetch(urlOf(path), { method, body, headers, signal, cache: 'no-store' }).catch(() => {
    throw new Error('The node does not answer.')
  })
  if (response.ok) return response
  const { error, failed } = await response.json().catch(() => ({}))
  if (failed !== undefined)
    throw new ConflictError(
      'Nothing was changed: another client has written or deleted this key in the meantime. Reload it first.',
    )
  const message = `The node answered: ${error?.message ?? response.statusText}.`
  throw error?.code === 'CASKADE_NOT_FOUND' ? new NotFoundError(message) : new Error(message)
}

class ConflictError extends Error {}
class NotFoundError extends Error {}

/** Decodes a percent-encoded key into a string with one character per byte. */
const latin1Of = (key: string) =>
  key.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))

export const bytesOf = (key: string): Uint8Array => Uint8Array.from(latin1Of(key), (byte) => byte.charCodeAt(0))

/** Encodes a key for a request body. Keys are not sent in the URL path, which cannot carry very long keys or `..`. */
const keyJson = (key: string) => JSON.stringify({ base64: btoa(latin1Of(key)) })

const keyOf = (json: string | { base64: string }) =>
  typeof json === 'string'
    ? encodeURIComponent(json)
    : atob(json.base64).replace(/\W/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)

export const listBuckets = async (): Promise<BucketResponse[]> =>
  (await (await request('GET', 'api/v1/buckets')).json()).buckets

/** Finds a key's bucket in the result of `listBuckets`, in which the longest of its prefixes sorts last. */
const bucketOf = (buckets: readonly BucketResponse[], key: string): BucketResponse | undefined =>
  buckets.findLast(({ prefix }) => latin1Of(key).startsWith(latin1Of(encodeURIComponent(prefix))))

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
  const { items, cursor } = await (await request('GET', `api/v1/kv?${query}`)).json()
  return { keys: items.map(({ key }: { key: string }) => keyOf(key)), cursor }
}

/** Reads a record, or returns `null` if the key does not exist. */
export async function readRecord(key: string): Promise<StoredRecord | null> {
  const responseText = await (await request('POST', 'api/v1/kv/batch', `{"keys":[${keyJson(key)}]}`)).text()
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
  const query = cursor === undefined ? '' : `?cursor=${cursor}`
  try {
    return (await request('POST', `api/v1/collections/members${query}`, `{"key":${keyJson(key)}}`)).json()
  } catch (error) {
    if (error instanceof NotFoundError) return null
    throw error
  }
}

function siblingOf(json: string): Sibling {
  const { value, encoding, timestamp, expiresAt } = JSON.parse(json)
  if (encoding === 'base64-text') {
    const bytes = Uint8Array.from(atob(value), (byte) => byte.charCodeAt(0))
    return { type: 'text', text: new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes), timestamp, expiresAt }
  }
  if (typeof value === 'string') return { type: encoding ?? 'text', text: value, timestamp, expiresAt }
  return { type: 'json', text: memberJson(json, 'value'), timestamp, expiresAt }
}

/** The record version that the user saw and intends to replace. Version 0 means that no record existed. */
type ExpectedVersion = Pick<StoredRecord, 'version' | 'context'>

const keyExistsMessage = 'Nothing was changed: this key already exists.'

/** Sends a single write operation. `members` is JSON text that is inserted verbatim into the operation's object. */
const write = (key: string, fields: object, members = '') =>
  request(
    'POST',
    'api/v1/kv/batch/write?atomic=false',
    `{"operations":[{"key":${keyJson(key)},${members}${JSON.stringify(fields).slice(1)}]}`,
  )

/**
 * Sends a write that is rejected if the record's version has changed. It carries the causal context instead if the
 * bucket keeps siblings, or if its quorums need no majority, which a condition does.
 */
async function replace(key: string, { version, context }: ExpectedVersion, fields: object, members = '') {
  const conditional = () => write(key, { ...fields, condition: { ifVersion: version } }, members)
  const plain = () => write(key, { ...fields, context }, members)
  if (context === undefined) return conditional()
  const { rule, n = 0, r = 0, w = 0 } = bucketOf(await listBuckets(), key) ?? {}
  if (rule === 'siblings' || 2 * Math.max(r, w) <= n) return plain()
  return conditional()
}

function base64Of(bytes: Uint8Array): string {
  let latin1 = ''
  for (let at = 0; at < bytes.length; at += 8192) latin1 += String.fromCharCode(...bytes.subarray(at, at + 8192))
  return btoa(latin1)
}

/** Returns the JSON members that carry a value in a write operation, with a trailing comma. */
function valueMembers({ type, text }: Value): string {
  if (type === 'base64') return `"value":${JSON.stringify(text.replace(/\s/g, ''))},"encoding":"base64",`
  if (type === 'json') {
    // Validate the JSON. This also keeps the text from injecting extra fields into the request's JSON object.
    JSON.parse(text)
    return `"value":${text},`
  }
  const json = JSON.stringify(text)
  // Fall back to base64 if escaping control characters inflates the text so much that it might exceed the request size
  // limit.
  if (json.length - text.length < 512 * 1024) return `"value":${json},`
  return `"value":"${base64Of(new TextEncoder().encode(text))}","encoding":"base64-text",`
}

export async function writeRecord(
  key: string,
  value: Value,
  { expected, ...expiry }: { expected?: ExpectedVersion; ttlSeconds?: number; expiresAt?: number },
): Promise<void> {
  try {
    const fields = { type: 'put', ...expiry }
    await (expected ? replace(key, expected, fields, valueMembers(value)) : write(key, fields, valueMembers(value)))
  } catch (error) {
    throw expected?.version === 0 && error instanceof ConflictError ? new Error(keyExistsMessage) : error
  }
}

export const deleteRecord = (key: string, expected: ExpectedVersion) => replace(key, expected, { type: 'delete' })

export const explainKey = async (key: string): Promise<Explanation> =>
  (await request('GET', `api/v1/explain/${key.replaceAll('/', '%2F').replaceAll('?', '%3F')}`)).json()

export const readLogin = async (): Promise<PageLogin> => (await request('GET', 'page/user')).json()

export const killDemoNode = (node: number) => request('DELETE', `page/demo-nodes/${node}`)

export interface Index {
  name: string
  prefix: string
  paths: string[]
  isReady: boolean
  scanned?: number
  problem?: { message: string }
  buildingNodes?: { node: number; scanned: number; problem?: { message: string } }[]
  skipped: { longArrays: number; twoArrays: number; longKeys: number }
  hint?: string
}

export const listIndexes = async (): Promise<Index[]> => (await (await request('GET', 'api/v1/indexes')).json()).indexes

/** Fetches one page of an index query. The values and bounds in `query` are JSON text. */
export async function queryIndex(
  name: string,
  query: Record<string, string>,
): Promise<{ records: { key: string; text: string }[]; cursor?: string; hint?: string }> {
  const parameters = new URLSearchParams({ ...query, limit: '20', explain: `${query.cursor === undefined}` })
  const responseText = await (await request('GET', `api/v1/indexes/${name}/records?${parameters}`)).text()
  const records = splitJson(memberJson(responseText, 'items')).map((item) => ({
    key: keyOf(JSON.parse(item).key),
    text: siblingOf(item).text,
  }))
  const { cursor, hint } = JSON.parse(responseText)
  return { records, cursor, hint }
}

export const readHistory = async (): Promise<HistoryStatus> => (await request('GET', 'api/v1/history')).json()

export const switchHistory = (isOn: boolean) =>
  isOn ? request('PUT', 'api/v1/history', '{}') : request('DELETE', 'api/v1/history')

export interface Change {
  type: string
  cursor: string
  key: string | undefined
  /**
   * The first 100 characters of the written value as JSON, or a collection's type. `undefined` unless the change is a
   * put.
   */
  value: string | undefined
  /** The number of values of a multi-master key that has several. */
  siblingCount: number | undefined
}

function changeOf(line: string): Change {
  const { type, cursor, key, collection, siblings, error } = JSON.parse(line)
  if (error !== undefined) throw new Error(`The node answered: ${error.message}.`)
  const value = type !== 'put' ? undefined : collection ? `(${collection})` : memberJson(line, 'value')
  return {
    type,
    cursor,
    key: key && keyOf(key),
    value: value && value.length > 100 ? `${value.slice(0, 100)}…` : value,
    siblingCount: siblings?.length,
  }
}

/**
 * Streams changes to `onChanges` until `signal` aborts. After `countMax` changes in one second, it disconnects for a
 * second and skips the changes made meanwhile, to limit the node's load.
 */
export async function followChanges(
  prefix: string,
  multiMaster: boolean,
  countMax: number,
  signal: AbortSignal,
  onChanges: (changes: Change[]) => void,
  onStatus: (text: string) => void,
): Promise<void> {
  const query = new URLSearchParams({ prefix, ...(multiMaster && { multiMaster: 'true' }) })
  while (!signal.aborted) {
    try {
      const { body } = await request('GET', `api/v1/changes?${query}`, undefined, signal)
      onStatus('Waiting for changes.')
      const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
      for (let rest = '', count = 0, second = 0; count < countMax;) {
        const { value } = await reader.read()
        if (value === undefined) break
        const lines = value.split('\n')
        lines[0] = rest + lines[0]
        rest = lines.pop()!
        const changes = lines.slice(-countMax).map(changeOf)
        onChanges(changes.filter(({ type }) => type !== 'progress'))
        const now = Math.floor(Date.now() / 1000)
        count = lines.length + (now === second ? count : 0)
        second = now
      }
      await reader.cancel()
    } catch (error) {
      if (!signal.aborted) onStatus((error as Error).message)
    }
    await new Promise((resolve) => setTimeout(resolve, 1000))
  }
}
