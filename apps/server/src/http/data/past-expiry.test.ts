import { expect, test } from 'vitest'
import { multiMasterKind, strongKind } from '../../testing/bucket-kinds.js'
import { multiMasterNode, testNode } from '../../testing/test-node.js'

test.each([
  { kind: strongKind, start: testNode },
  { kind: multiMasterKind, start: multiMasterNode },
])('a $kind.name write with an expiry in seconds is refused without effect', async ({ kind, start }) => {
  const { url } = await start()
  const batchPaths = kind.differs('transactions') ? ['kv/batch/write?atomic=false'] : ['kv/batch/write', 'transactions']
  const send = async (method: string, path: string, body: object) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${url}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) })
    return [response.status, ((await response.json()) as { error?: { message: string } }).error?.message]
  }
  const write = (value: string, expiresAt: number) => {
    const operations = [
      { key: 'a', value },
      { key: 'b', value, expiresAt },
    ]
    return Promise.all([
      send('PUT', 'kv/b', { value, expiresAt }),
      ...batchPaths.map((path) => send('POST', path, { operations })),
    ])
  }
  for (const expiresAt of [0, 4102444800000])
    for (const result of await write('old', expiresAt)) expect(result).toEqual([200, undefined])
  const cause = 'expiresAt must be in milliseconds since the epoch, not in seconds: 4102444800 means 1970-02-17'
  for (const result of await write('new', 4102444800)) expect(result).toEqual([400, expect.stringContaining(cause)])
  for (const key of ['a', 'b'])
    expect(await (await fetch(`${url}/api/v1/kv/${key}`)).json()).toMatchObject({ value: 'old' })
})
