import { expect, onTestFinished, test } from 'vitest'
import { createTestCluster } from './test-cluster/index.js'

/** These timeouts exceed the test timeout, so a leadership transfer that waits for its deadline fails the test. */
const config = { drainMs: 600_000, requestTimeoutMs: 600_000 }

async function threeNodes() {
  const cluster = await createTestCluster({ nodes: 3, config })
  onTestFinished(() => cluster.close())
  return cluster.nodes.map(({ server }) => server)
}

test('a node leads nothing any more when it has closed', async () => {
  const [first] = await threeNodes()
  const leaders = () => first!.partitions!.node.topology!.rows.flat().map(({ leader }) => leader)
  expect(leaders()).toContain(1)
  await first!.close()
  expect(leaders()).not.toContain(1)
})

test('nodes that close together, or one after the other, do not wait for each other', async () => {
  const [together, inTurn] = [await threeNodes(), await threeNodes()]
  await Promise.all(together.map((node) => node.close()))
  for (const node of inTurn) await node.close()
  for (const { http } of [...together, ...inTurn])
    await expect(fetch(`http://127.0.0.1:${http.port}/livez`)).rejects.toThrow()
})
