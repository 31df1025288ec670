import { expect, test } from 'vitest'
import { testNode } from '../../testing/test-node.js'

test('the answer to a write names an expiry that is long past', async () => {
  const { url } = await testNode()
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
      await warningOf('POST', 'kv/batch/write', { operations }),
      await warningOf('POST', 'transactions', { operations }),
    ]
  }
  const cause =
    'expired already: expiresAt must be in milliseconds since the epoch, not in seconds: 4102444800 means 1970-02-17'
  const second = `the record of operation 1 has ${cause}`
  expect(await warnings(4102444800)).toEqual([`the record has ${cause}`, second, second])
  for (const expiresAt of [0, 4102444800000])
    expect(await warnings(expiresAt)).toEqual([undefined, undefined, undefined])
})
