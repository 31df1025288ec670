import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { slotOfKey } from '@caskade/engine'
import { createTestCluster } from '@caskade/server/testing'
import { afterAll, expect, test, vi } from 'vitest'
import { blocksOf } from '../support/page-blocks.js'
import { TemporaryDirectory } from '../support/temporary-directory.js'

// The module of docs/guides/http-to-leaders.md, against a cluster.

const directory = new TemporaryDirectory()
afterAll(() => directory[Symbol.dispose]())
const path = join(directory.path, 'leaders.mjs')
writeFileSync(path, blocksOf('docs/guides/http-to-leaders.md')[0]!.text)
const { slotOf, connect } = await import(pathToFileURL(path).href)

test.each(['a', 'user:1', 'café', '{a}b', 'x{a}{b}', '{}{a}', '{{a}}', '}{a', 'a\n{é\n}'])('%j has its slot', (key) => {
  expect(slotOf(key)).toBe(slotOfKey(Buffer.from(key), 0, Buffer.byteLength(key)))
})

test('requests go to the leaders, also after a node has failed and after it has returned', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 16 })
  const request: (key: string, options?: object) => Promise<Response> = await connect([
    new URL(cluster.node(1).url).host,
  ])
  const keys = Array.from({ length: 30 }, (_, i) => `key/${i}`)
  const headers = { 'content-type': 'application/json' }
  const atLeaders = (nodeCount: number) =>
    vi.waitFor(async () => {
      const ports = new Set<string>()
      for (const key of keys) {
        expect((await request(key, { method: 'PUT', headers, body: JSON.stringify({ value: key }) })).status).toBe(200)
        const response = await request(key)
        expect(await response.json()).toMatchObject({ value: key })
        const { port } = new URL(response.url)
        expect(port).toBe(new URL(cluster.leaderOf(key).url).port)
        ports.add(port)
      }
      expect(ports.size).toBe(nodeCount)
    }, 90_000)
  await atLeaders(3)
  await cluster.kill(1)
  await atLeaders(2)
  // No request fails now, so only the epoch tells the client that its map is stale.
  await cluster.restart(1)
  await atLeaders(3)
})
