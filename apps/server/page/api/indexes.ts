import { memberJson, splitJson } from './json-split.js'
import { keyOf } from './key-encoding.js'
import { requestJson, requestText } from './request.js'
import { siblingOf } from './value-encoding.js'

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

/** The values and bounds of a query, each as JSON text. */
export type Conditions = Record<string, string>

export interface QueryPage {
  records: { key: string; text: string }[]
  /** Where the next page begins. */
  cursor?: string
  hint?: string
}

const recordsPerPage = 20
/** Maximum number of requests for one page. The node may return few records or none, although more follow. */
const requestsMax = 50

export const listIndexes = async (): Promise<Index[]> =>
  (await requestJson<{ indexes: Index[] }>('GET', 'api/v1/indexes')).indexes

export async function createIndex(name: string, prefix: string, paths: string[]): Promise<string> {
  await requestText('PUT', `api/v1/indexes/${encodeURIComponent(name)}`, { body: JSON.stringify({ prefix, paths }) })
  return `Created the index ${name}.`
}

async function readRecords(name: string, conditions: Conditions, limit: number, cursor?: string): Promise<QueryPage> {
  const query = new URLSearchParams({
    ...conditions,
    limit: `${limit}`,
    ...(cursor ? { cursor } : { explain: 'true' }),
  })
  const text = await requestText('GET', `api/v1/indexes/${name}/records?${query}`)
  const records = splitJson(memberJson(text, 'items')).map((item) => ({
    key: keyOf(JSON.parse(item).key),
    text: siblingOf(item).text,
  }))
  const { cursor: next, hint } = JSON.parse(text)
  return { records, cursor: next, hint }
}

/** Returns a full page of a query. It reads one record ahead, so that the last page has no cursor. */
export async function queryIndex(name: string, conditions: Conditions, from?: string): Promise<QueryPage> {
  const page = await readRecords(name, conditions, recordsPerPage, from)
  for (let requests = 1; page.cursor !== undefined && requests < requestsMax; requests++) {
    const missing = recordsPerPage - page.records.length
    const { records, cursor } = await readRecords(name, conditions, Math.max(1, missing), page.cursor)
    if (missing === 0 && records.length > 0) break
    page.records.push(...records)
    page.cursor = cursor
  }
  return page
}
