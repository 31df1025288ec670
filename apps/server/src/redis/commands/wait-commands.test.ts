import { expect, onTestFinished, test, vi } from 'vitest'
import { redisClient } from '../../testing/redis-client.js'
import { createTestCluster } from '../../testing/test-cluster.js'
import { testNode } from '../../testing/test-node.js'

test('a node alone has no copies, and WAITAOF counts it only after a sync', async () => {
  const { node } = await testNode()
  const { all, last } = await redisClient(node)
  expect(await all('SET a 1', 'WAIT 1 0', 'WAITAOF 1 1 0')).toEqual(['+OK', ':0', '*2 :1 :0'])
  vi.spyOn(node.store, 'sync').mockReturnValueOnce(new Promise(() => {}))
  expect(await last('SET a 2', 'WAITAOF 1 0 10')).toBe('*2 :0 :0')
  for (const reply of await all('WAITAOF 2 0 0', 'WAITAOF 0 -1 0', 'WAITAOF 0 0 -1', 'WAITAOF x 0 0'))
    expect(reply).toMatch(/^-ERR /)
})

test('in a cluster, WAIT and WAITAOF count the nodes that have the writes of the connection', async () => {
  const { nodes, close } = await createTestCluster()
  onTestFinished(close)
  const { all, last } = await redisClient(nodes[0]!)
  // The cluster is new, so some partitions may not have all their replicas yet.
  await expect.poll(() => last('MSET a 1 b 1', 'WAIT 2 0'), { timeout: 60_000 }).toBe(':2')
  expect(await all('SET a 2', 'WAIT 1 0', 'WAIT 2 0', 'WAIT 9 0')).toEqual(['+OK', ':1', ':2', ':2'])
  expect(await last('MULTI', 'WAIT 2 10', 'WAITAOF 1 2 10', 'EXEC')).toBe('*2 :1 *2 :0 :0')

  const journals = nodes.map(({ partitions }) => vi.spyOn(partitions!.node.strong!, 'syncJournals'))
  expect(await last('SET a 3', 'WAITAOF 1 2 0')).toBe('*2 :1 :2')
  for (const journal of journals) expect(journal).toHaveLastReturnedWith(expect.objectContaining({ isSynced: true }))

  // `a` and `b` are in different partitions. After a node stops, the write to `a` below therefore leaves the partition
  // of `b` fully replicated, until `b` is written too.
  await last('MSET a 4 b 4', 'SET a 5', 'SET b 5', 'WAITAOF 1 2 0')
  await nodes[2]!.close()
  for (const key of ['a', 'b']) {
    const other = await redisClient(nodes[0]!)
    expect(await other.all(`SET ${key} 6`, 'WAIT 2 100', 'WAITAOF 1 1 0')).toEqual(['+OK', ':1', '*2 :1 :1'])
  }
})

test('a client that leaves during WAIT is released', async () => {
  const { nodes, close } = await createTestCluster()
  onTestFinished(close)
  await nodes[2]!.close()
  const { raw, last } = await redisClient(nodes[0]!)
  await last('SET a 1')
  raw.send('WAIT 2 0\r\n')
  const other = await redisClient(nodes[0]!)
  await other.last('PING')
  raw.socket.end()
  await expect.poll(() => other.last('INFO clients'), { timeout: 30_000 }).toContain('connected_clients:1 ')
})
