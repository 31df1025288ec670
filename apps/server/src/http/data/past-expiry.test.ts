import { expect, test } from 'vitest'
import { multiMasterKind, strongKind } from '../../testing/bucket-kinds.js'
import { multiMasterNode, testNode } from '../../testing/test-node.js'

test.each([
  { kind: strongKind, start: testNode },
  { kind: multiMasterKind, start: multiMasterNode },
])('the answer to a $kind.name write names an expiry that is long past', async ({ kind, start }) => {
  const { url } = await start()
  const batchPaths = kind.differs('transactions') ? ['kv/batch/write?atomic=false'] : ['kv/batch/write', 'transactions']
  const warningOf = async (method: string, path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) })
    expect(response.status).toBe(200)
    return ((await response.json()) as { warning?: string }).warning
  }
  const warnings = async (expiresAt: number) => {
    const operations = [
      { key: 'a', value: 1 },
      { key: 'b', value: 1, expiresAt },
    ]
    return [
      await warningOf('PUT', 'kv/a', { value: 1, expiresAt }),
      ...(await Promise.all(batchPaths.map((path) => warningOf('POST', path, { operations })))),
    ]
  }
  const cause =
    'expired already: expiresAt must be in milliseconds since the epoch, not in seconds: 4102444800 means 1970-02-17'
  const second = `the record of operation 1 has ${cause}`
  expect(await warnings(4102444800)).toEqual([`the record has ${cause}`, ...batchPaths.map(() => second)])
  for (const expiresAt of [0, 4102444800000])
    expect(await warnings(expiresAt)).toEqual([undefined, ...batchPaths.map(() => undefined)])
})
