import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { present, threeNodes } from '../operations/three-nodes.js'
import { builtRelease, whyNotBuildable } from '../support/released-program.js'
import { eventually, patient, urlOf } from './test-servers.js'

const whyNot = whyNotBuildable('142fc620')

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'the package works with nodes of 0.5.0 and of this release, and so does the watch of the old client',
  { timeout: 900_000 },
  async () => {
    const old = await builtRelease('142fc620')
    const oldClient: typeof import('@caskade/client') = await import(
      pathToFileURL(join(old, '../../packages/client/dist/index.js')).href
    )
    const { nodes, createBucket, complete, write } = await threeNodes(old)
    nodes[2].installed = present
    for (const node of nodes) await node.start()
    await complete()
    await createBucket('lww')
    await write('0', 'all')
    const carts = Array.from({ length: 40 }, (_, i) => `cart:${i}`).sort()
    const strong = Array.from({ length: 20 }, (_, i) => `order:${i}`)

    const url = urlOf({ port: nodes[0].ports.resp })
    await using db = await open(url, patient)
    await using client = await oldClient.connect(url)
    for (const key of carts) expect(await db.update(key, () => 1)).toBe(1)
    // A page goes to any node, so ask often enough for both releases.
    for (const [i, gt] of carts.entries())
      expect(await db.keys({ gt, limit: 3 }).toArray()).toEqual(carts.slice(i + 1, i + 4))
    expect(await db.keys({ reverse: true, limit: 1 }).toArray()).toEqual(carts.slice(-1))

    await db.history(true)
    await eventually(async () => {
      const resumable = Array.from({ length: 8 }, () => ({ since: 'snapshot' }))
      const streams = [{}, {}, ...resumable].map((options) => db.watch({ prefix: 'order:', ...options }))
      const oldStream = client.watch('order:', patient)
      await client.get('order:', patient)
      await Promise.all(strong.map((key) => db.put(key, 1)))
      await Promise.all(
        [...streams, oldStream].map(async (changes) => {
          const seen = new Set<string>()
          for await (const change of changes)
            if ('key' in change && seen.add(String(change.key)).size === strong.length) break
        }),
      )
    })
  },
)
