import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { present, threeNodes } from '../operations/three-nodes.js'
import { builtRelease, releases, whyNotBuildable } from '../support/released-program.js'
import { eventually, patient, urlOf } from './test-servers.js'

const latest = releases.at(-1)!.commit
const whyNot = whyNotBuildable(latest)

test.skipIf(whyNot !== undefined)(
  whyNot ?? 'clients and commands of the last release and of this one work with the nodes of both',
  { timeout: 900_000 },
  async () => {
    const old = await builtRelease(latest)
    const released: typeof import('@caskade/client') = await import(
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
    await using client = await released.connect(url)
    for (const key of carts) expect(await db.update(key, () => 1)).toBe(1)
    // A page goes to any node, so ask often enough for both releases.
    for (const [i, gt] of carts.entries()) {
      const next = carts.slice(i + 1, i + 4)
      expect(await db.keys({ gt, limit: 3 }).toArray()).toEqual(next)
      const keys: string[] = []
      for await (const page of client.pages({ gt: Buffer.from(gt), limit: 3 }, patient))
        keys.push(...page.map(({ key }) => String(key)))
      expect(keys).toEqual(next)
    }
    expect(await db.keys({ reverse: true, limit: 1 }).toArray()).toEqual(carts.slice(-1))
    for (const each of [db, client]) expect((await each.diskUsage()).nodes).toHaveLength(3)

    await db.history(true)
    await eventually(async () => {
      const resumable = Array.from({ length: 8 }, () => ({ since: 'snapshot' }))
      const streams = [{}, {}, ...resumable].map((options) => db.watch({ prefix: 'order:', ...options }))
      const oldStream = client.watch('order:', patient)
      await client.get('order:', patient)
      await Promise.all(strong.slice(0, 10).map((key) => db.put(key, 1)))
      await Promise.all(strong.slice(10).map((key) => client.write([{ type: 'put', key, value: 'old' }], patient)))
      await Promise.all(
        [...streams, oldStream].map(async (changes) => {
          const seen = new Set<string>()
          for await (const change of changes)
            if ('key' in change && seen.add(String(change.key)).size === strong.length) break
        }),
      )
    })

    for (const [program, node] of [
      [present, nodes[0]],
      [old, nodes[2]],
    ] as const) {
      async function caskade(command: string, input = ''): Promise<string> {
        const args = [...command.split(' '), '--url', `http://127.0.0.1:${node.ports.http}`]
        const running = promisify(execFile)(process.execPath, [join(program, 'dist/bin/caskade.js'), ...args])
        running.child.stdin!.end(input)
        return (await running).stdout
      }
      const line = `{"key": "cart:new", "value": ${node.ports.http}}\n`
      await caskade('import -', line)
      expect(await caskade('export --prefix cart:n')).toContain(line.slice(0, -2))
      expect(await caskade('upgrade status')).toContain('uses protocol')
      expect(await caskade('replicas 3 --dry-run -o json')).toContain('"replicas":3')
      expect(await caskade('del --prefix cart:n -o json')).toContain('"deleted":1')
    }
  },
)
