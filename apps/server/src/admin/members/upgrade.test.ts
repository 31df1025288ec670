import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { caskade } from '../../testing/caskade-process.js'
import { temporaryDirectory, testNode } from '../../testing/test-node.js'

// Upgrades from the previous release are tested in test/operations/rolling-upgrade.cluster.test.ts and test/golden.

test.each([{ peerPort: 0 }, { store: 'bitcask' as const }])('a node alone has nothing to do: %o', async (config) => {
  const { url } = await testNode(config)
  for (const command of ['status', 'finish'])
    expect(await caskade(['upgrade', command, '--url', url])).toMatchObject({
      code: 0,
      out: 'This node is standalone, so there is nothing to do: only a cluster has a protocol version.\n',
    })
})

test('a new cluster has protocol 12, and all stores of its members have format version 8', async () => {
  const directories = [await temporaryDirectory(), await temporaryDirectory()] as const
  const config = { peerPort: 0, partitions: 16 }
  const first = await testNode({ ...config, dataDir: directories[0] })
  await testNode({ ...config, dataDir: directories[1], join: [first.node.partitions!.node.address] })
  const { out } = await caskade(['upgrade', 'status', '--url', first.url, '-o', 'json'])
  expect(JSON.parse(out)).toMatchObject({ protocol: 12, done: true, waiting: [], nodes: [{ node: 1 }, { node: 2 }] })
  const versionOf = (store: string) =>
    readFileSync(join(store, readdirSync(store).findLast((name) => name.startsWith('MANIFEST'))!)).readUInt32LE(8)
  const stores = directories.flatMap((data) => [data, join(data, 'cluster/node'), join(data, 'cluster/journal')])
  await vi.waitFor(() => expect(stores.map(versionOf)).toEqual(stores.map(() => 8)), 30_000)
})
