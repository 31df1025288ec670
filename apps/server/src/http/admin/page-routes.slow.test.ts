import { ciCases } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { viewersMax } from '../../admin/live/live-view.js'
import type { Update } from '../../admin/live/update.js'
import { NodeClient } from '../../cli/client/node-client.js'
import type { NodeConfig } from '../../config/node-config.js'
import { kind } from '../../routing/request/operation-kinds.js'
import { Traffic } from '../../routing/request/traffic.js'
import { type BucketKind, bucketKinds } from '../../testing/bucket-kinds.js'
import { createTestCluster } from '../../testing/test-cluster.js'
import { rawExchange, testNode } from '../../testing/test-node.js'

const pollOptions = { timeout: 60_000 }
const strongInCi = ciCases(bucketKinds, 0)
const files = ['/', '/page/index.js', '/page/index.css', '/page/icon.svg']

const configOf = ({ name }: BucketKind): Partial<NodeConfig> =>
  name === 'strong' ? {} : { defaultBucket: name, peerPort: 0, partitions: 2 }

function watch(port: number) {
  const updates: Update[] = []
  const stop = new AbortController()
  const client = new NodeClient({ url: new URL(`http://127.0.0.1:${port}`), timeoutMs: 60_000, password: undefined })
  client.listen('/page/events', stop.signal, (data) => updates.push(JSON.parse(data))).catch(() => {})
  return { updates, stop }
}

test.each(strongInCi)(
  'the files of the page have at most 150 KB compressed, and a strict content policy ($name)',
  async (bucketKind) => {
    const { url } = await testNode(configOf(bucketKind))
    let bytes = 0
    for (const path of files) {
      const response = await fetch(url + path)
      expect(response.headers.get('content-security-policy')).toMatch(
        /^default-src 'none'(?!.*unsafe).*frame-ancestors 'none'/,
      )
      const plain = await fetch(url + path, { headers: { 'accept-encoding': 'identity' } })
      expect([response, plain].map(({ headers }) => headers.get('content-encoding'))).toEqual(['gzip', null])
      expect(await response.text()).toBe(await plain.text())
      bytes += Number(response.headers.get('content-length'))
    }
    expect(bytes).toBeLessThan(150_000)
  },
)

test.each(strongInCi)('all but the files of the page need the password ($name)', async (bucketKind) => {
  const { url } = await testNode({ ...configOf(bucketKind), password: 'secret' })
  for (const path of files) expect((await fetch(url + path)).status).toBe(200)
  for (const path of ['/page/user', '/page/events', '/page/other.js']) {
    const { status, headers } = await fetch(url + path)
    expect([status, headers.get('www-authenticate')]).toEqual([401, expect.stringContaining('Basic')])
  }
  const { status, headers } = await fetch(`${url}/page/user`, { headers: { 'x-requested-with': 'XMLHttpRequest' } })
  expect([status, headers.get('www-authenticate')]).toEqual([401, 'Bearer realm="caskade"'])
})

test.each(strongInCi)(
  'other sites can only link to the page, and only the demo kills nodes ($name)',
  async (bucketKind) => {
    const { url } = await testNode(configOf(bucketKind))
    const status = async (method: string, path: string, headers = {}) =>
      (await fetch(url + path, { method, headers })).status
    for (const headers of [{ origin: 'http://127.0.0.1:1' }, { origin: 'null' }, { 'sec-fetch-site': 'same-site' }]) {
      expect(await status('DELETE', '/api/v1/kv/a', headers)).toBe(403)
      expect(await status('GET', '/page/events', headers)).toBe(403)
      expect(await status('GET', '/', headers)).toBe(200)
    }
    expect(await status('DELETE', '/api/v1/kv/a', { origin: url })).toBe(200)
    expect(await status('DELETE', '/page/demo-nodes/1')).toBe(404)
  },
)

test.each(strongInCi)(
  'viewers are limited, and a node that stops does not wait for them ($name)',
  async (bucketKind) => {
    const { url, node } = await testNode({ ...configOf(bucketKind), drainMs: 3_600_000 })
    const responses = await Promise.all(Array.from({ length: viewersMax + 1 }, () => fetch(`${url}/page/events`)))
    expect(responses.map(({ status }) => status).filter((status) => status !== 200)).toEqual([503])
    await node.close()
    await Promise.all(responses.map((response) => response.text()))
  },
)

test.each(strongInCi)(
  'one node shows the operations, errors and keys of the others, which measure only meanwhile ($name)',
  async (bucketKind) => {
    const cluster = await createTestCluster({ defaultBucket: bucketKind.name })
    onTestFinished(() => cluster.close())
    const shouldSample = vi.spyOn(Traffic.prototype, 'shouldSample')
    onTestFinished(() => shouldSample.mockRestore())
    const isSampled = async () => {
      shouldSample.mockClear()
      await rawExchange(cluster.nodes[0]!.resp.port, 'SET hot text\r\nINCR hot\r\nQUIT\r\n')
      await (await fetch(`http://127.0.0.1:${cluster.nodes[1]!.http.port}/api/v1/kv/hot`)).text()
      return shouldSample.mock.calls.length > 0
    }
    expect(await isSampled()).toBe(false)
    const { updates, stop } = watch(cluster.nodes[2]!.http.port)
    await vi.waitFor(async () => {
      expect(await isSampled()).toBe(true)
      const { byKind, errorsPerSecond, hotKeys, bigKeys, ring } = updates.at(-1)!
      const used = byKind.flatMap(({ perSecond, p50Us }, i) => (perSecond > 0 && p50Us !== undefined ? [i] : []))
      expect(used).toEqual([kind.redisWrite, kind.redisOther, kind.httpRead])
      expect(errorsPerSecond).toBeGreaterThan(0)
      expect([hotKeys[0]?.key, bigKeys, ring]).toEqual(['hot', [{ key: 'hot', amount: 4 }], undefined])
    }, pollOptions)
    expect(updates[0]!.ring!.owners).toHaveLength(2)
    stop.abort()
    await expect.poll(isSampled, { ...pollOptions, interval: 300 }).toBe(false)
  },
)

test.each(ciCases(bucketKinds, -1))(
  'the first update counts the keys, and big ones are found without requests ($name)',
  async (bucketKind) => {
    const { node } = await testNode(configOf(bucketKind))
    const sets = Array.from({ length: 1500 }, (_, i) => `SET k${i} ${'x'.repeat(i + 1)}\r\n`)
    await rawExchange(node.resp.port, `${sets.join('')}DEL k1499\r\nQUIT\r\n`)
    const { updates, stop } = watch(node.http.port)
    onTestFinished(() => stop.abort())
    const biggest = () =>
      expect.poll(
        () =>
          updates
            .at(-1)
            ?.bigKeys.slice(0, 2)
            .map(({ key }) => key),
        pollOptions,
      )
    await biggest().toEqual(['k1498', 'k1497'])
    const { keys, bucketKeys = 0, wasWritten } = updates[0]!.nodes[0]!.storage!
    expect([keys + bucketKeys, wasWritten]).toEqual([1499, true])
    await rawExchange(node.resp.port, 'DEL k1498\r\nQUIT\r\n')
    await biggest().toEqual(['k1497', 'k1496'])
  },
)
