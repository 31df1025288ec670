import { type Node, startNode } from '@caskade/server'
import { open } from 'caskade'
import { expect, onTestFinished, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { configsOf, fixtures, unpack } from './fixture-nodes.js'

const pollOptions = { timeout: 60_000, interval: 100 }

interface Page {
  readonly items: { key: string }[]
  readonly cursor?: string
}

async function pageAt({ http }: Node, query: string): Promise<Page> {
  const response = await fetch(`http://127.0.0.1:${http.port}/api/v1/kv?values=false&${query}`)
  expect(response.status).toBe(200)
  return (await response.json()) as Page
}

async function keysAt(node: Node, query: string, from?: string): Promise<string[]> {
  const { items, cursor } = await pageAt(node, `${query}${from === undefined ? '' : `&cursor=${from}`}`)
  return [...items.map(({ key }) => key), ...(cursor === undefined ? [] : await keysAt(node, query, cursor))]
}

test('the buckets of 0.6.0 get their key order, and its cursors continue', async () => {
  const fixture = fixtures.find(({ name }) => name === '03ca02af-cluster-buckets-stopped')!
  const directory = new TemporaryDirectory()
  unpack(fixture, directory.path)
  const nodes = await Promise.all((await configsOf(fixture, directory.path)).map((config) => startNode(config)))
  const db = await open(`caskade://127.0.0.1:${nodes[0]!.resp.port}`)
  onTestFinished(async () => {
    await db.close()
    await Promise.all(nodes.map((node) => node.close()))
    directory[Symbol.dispose]()
  })
  const [first, second] = nodes as [Node, Node]
  const stored = await vi.waitFor(() => keysAt(first, 'limit=7'), pollOptions)
  const sorted = stored.toSorted()
  expect(stored).not.toEqual(sorted)
  const { cursor } = await pageAt(first, 'limit=7')
  expect(cursor, 'a node of 0.6.0 can read it').toMatch(/^a[\w-]+$/)

  async function expectOrder(): Promise<void> {
    expect(await keysAt(second, 'limit=7&reverse=true')).toEqual(sorted.toReversed())
    expect(await keysAt(second, 'limit=7&gt=%01')).toEqual(sorted)
    expect(await db.keys({ limit: 9 }).toArray()).toEqual(sorted.slice(0, 9))
    expect(await db.keys({ reverse: true }).toArray()).toEqual(sorted.toReversed())
    expect(await keysAt(second, 'limit=7', cursor)).toEqual(stored.slice(7))
  }
  await expectOrder()
  const finish = () => fetch(`http://127.0.0.1:${first.http.port}/api/v1/cluster/upgrade/finish`, { method: 'POST' })
  await vi.waitFor(async () => expect((await finish()).status).toBe(200), pollOptions)
  await expectOrder()
  for (const { partitions } of nodes) {
    const { indexes, topology } = partitions!.node
    await expect
      .poll(() => topology!.buckets.every(({ number }) => indexes!.hasKeyIndex(number)), pollOptions)
      .toBe(true)
  }
  await expectOrder()
  expect(await keysAt(second, 'limit=7')).toEqual(sorted)
  await expect.poll(() => db.keys().toArray(), pollOptions).toEqual(sorted)
})
