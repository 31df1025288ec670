import { RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'

const hourMs = 3_600_000
/** Less than the error of the clock. */
const ttlMs = 600_000
const hoursAhead = (timeMs: number): number => Math.abs(Math.round((timeMs - Date.now()) / hourMs))

/** Writes a strong and a multi-master key with a TTL, and restarts node 2 alone with a clock that is an hour ahead. */
async function restartAloneAhead(nodes: number, settings: object) {
  let aheadMs = 0
  const config = (node: number) => ({ requestTimeoutMs: 1500, clock: () => Date.now() + (node === 2 ? aheadMs : 0) })
  const cluster = await createTestCluster({ nodes, partitions: 1, config })
  onTestFinished(() => cluster.close())
  const send = async (method: string, path: string, body?: object, headers = {}) => {
    const init = { method, body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } }
    const response = await fetch(`${cluster.node(2).url}/api/v1/${path}`, init)
    return { status: response.status, ...((await response.json()) as { timestamp: number; expiresAt: number }) }
  }
  const put = (path: string, headers = {}) =>
    send('PUT', `kv/${path}`, { value: 'x', ttlSeconds: ttlMs / 1000 }, headers)
  const putSurely = (path: string) => vi.waitFor(async () => expect((await put(path)).status).toBeLessThan(300), 30_000)
  await vi.waitFor(async () => {
    expect(await send('PUT', 'buckets/m:', { kind: 'multi-master', ...settings })).toMatchObject({ state: 'active' })
  }, 30_000)
  await putSurely('session')
  await putSurely('m:session?consistency=all')
  await cluster.stop(2)
  aheadMs = hourMs
  cluster.partition(2)
  await cluster.restart(2)
  const client = await RespClient.connect(cluster.node(2).port)
  onTestFinished(() => client.close())
  const storeHours = (): number => hoursAhead(cluster.node(2).server.store.clock.now())
  return { cluster, client, send, put, putSurely, storeHours }
}

test('a node that starts alone uses its clock only for the requests that need no peer', async () => {
  const { cluster, client, send, put, putSurely, storeHours } = await restartAloneAhead(3, { r: 1, w: 3 })
  client.send(`EXISTS m:session\r\nSET m:session y PX ${ttlMs}\r\nEXISTS m:session\r\n`)
  expect(await client.replies(3)).toEqual([
    ':0\r\n',
    expect.stringMatching(/^-TRYAGAIN too few nodes can be reached to check the clock/),
    expect.stringMatching(/^:0|^-TRYAGAIN/),
  ])
  expect(hoursAhead((await put('m:alone?w=1')).timestamp)).toBe(1)
  const late = await put('m:late?w=1', { 'caskade-deadline': `${Date.now() + ttlMs}` })
  expect([JSON.stringify(late), storeHours()]).toEqual([expect.stringContaining('CASKADE_TIMEOUT'), 0])

  cluster.heal()
  await putSurely('m:after')
  const records = await Promise.all(['alone', 'after', 'session'].map((name) => send('GET', `kv/m:${name}`)))
  expect(records.map(({ timestamp, expiresAt }) => [timestamp, expiresAt].map(hoursAhead))).toEqual([
    [1, 1],
    [0, 0],
    [0, 0],
  ])
  await vi.waitFor(async () => expect(await client.call('EXISTS', 'session')).toBe(':1\r\n'), 30_000)
  expect(storeHours()).toBe(0)
})

test('the second of two nodes that starts alone falls back to its clock at the first multi-master request', async () => {
  const { client, storeHours } = await restartAloneAhead(2, { n: 2, r: 1, w: 1 })
  expect([storeHours(), await client.call('EXISTS', 'm:session'), storeHours()]).toEqual([0, ':0\r\n', 1])
})
