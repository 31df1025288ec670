// Requests to the node. Keys are percent-encoded here, since they can be any bytes.
import type { Explanation } from '../src/http/cluster-schema.js'

export interface Value {
  type: 'text' | 'json' | 'base64'
  text: string
}

export interface StoredRecord extends Value {
  version: number
  timestamp?: number
  expiresAt?: number
}

/** Without the password that the address of the page may have, which `fetch` refuses. */
export const urlOf = (path: string): string => location.origin + location.pathname + path

async function request(method: string, path: string, body?: string): Promise<Response> {
  const headers = body === undefined ? undefined : { 'content-type': 'application/json' }
  const response = await fetch(urlOf(path), { method, body, headers, cache: 'no-store' }).catch(() => {
    throw new Error('The node does not answer.')
  })
  if (response.ok) return response
  const { error, failed } = await response.json().catch(() => ({}))
  if (failed !== undefined)
    throw new ConflictError(
      'Nothing was changed: somebody else has written or deleted this key meanwhile. Reload it first.',
    )
  throw new Error(`The node answered: ${error?.message ?? response.statusText}.`)
}

class ConflictError extends Error {}

/** Keys go into bodies, since a path cannot have very long ones, nor `..`. */
const keyJson = (key: string) =>
  JSON.stringify({
    base64: btoa(key.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)))),
  })

const keyOf = (json: string | { base64: string }) =>
  typeof json === 'string'
    ? encodeURIComponent(json)
    : atob(json.base64).replace(/\W/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)

export async function listKeys(prefix: string, after?: string): Promise<{ keys: string[]; cursor?: string }> {
  const query = new URLSearchParams({
    values: 'false',
    limit: '50',
    ...(prefix && { prefix }),
    ...(after && { cursor: after }),
  })
  const { items, cursor } = await (await request('GET', `api/v1/kv?${query}`)).json()
  return { keys: items.map(({ key }: { key: string }) => keyOf(key)), cursor }
}

/** `null`: there is none. */
export async function readRecord(key: string): Promise<StoredRecord | null> {
  const answer = await (await request('POST', 'api/v1/kv/batch', `{"keys":[${keyJson(key)}]}`)).text()
  const { found, value, encoding, version, timestamp, expiresAt } = JSON.parse(answer).items[0]
  if (!found) return null
  if (typeof value === 'string') return { type: encoding ?? 'text', text: value, version, timestamp, expiresAt }
  // The text as it is stored: parsed and written again, it would lose digits of long numbers.
  const text = answer.slice(answer.indexOf(',"value":') + ',"value":'.length, answer.lastIndexOf(',"version":'))
  return { type: 'json', text, version, timestamp, expiresAt }
}

/** `members`: more JSON text of the operation. */
const write = (key: string, fields: object, members = '') =>
  request(
    'POST',
    'api/v1/kv/batch/write',
    `{"operations":[{"key":${keyJson(key)},${members}${JSON.stringify(fields).slice(1)}]}`,
  )

/** `ifVersion`: only if the record has this version; 0: only if there is none. */
export async function writeRecord(
  key: string,
  { type, text }: Value,
  { ifVersion, ...expiry }: { ifVersion?: number; ttlSeconds?: number; expiresAt?: number },
): Promise<void> {
  // Also keeps the text from adding members to the request.
  if (type === 'json') JSON.parse(text)
  const fields = {
    type: 'put',
    ...expiry,
    ...(type === 'base64' && { encoding: type }),
    ...(ifVersion !== undefined && { condition: { ifVersion } }),
  }
  await write(key, fields, `"value":${type === 'json' ? text : JSON.stringify(text)},`).catch((error) => {
    throw error instanceof ConflictError && ifVersion === 0
      ? new Error('Nothing was changed: this key exists already.')
      : error
  })
}

export const deleteRecord = (key: string, ifVersion: number) => write(key, { type: 'delete', condition: { ifVersion } })

export const explainKey = async (key: string): Promise<Explanation> =>
  (await request('GET', `api/v1/explain/${key.replaceAll('/', '%2F').replaceAll('?', '%3F')}`)).json()

export const killDemoNode = (node: number) => request('DELETE', `page/demo-nodes/${node}`)
