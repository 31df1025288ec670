import { encodeCommand, RespClient } from '@caskade/loadgen/testing'
import { expect, test, vi } from 'vitest'
import { createTestCluster } from '../test-cluster/index.js'

test('the later commands of a pipeline do not wait for the whole timeout again', async () => {
  await using cluster = await createTestCluster({ nodes: 3, partitions: 4, config: { requestTimeoutMs: 400 } })
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  const submit = vi.spyOn(cluster.node(1).server.partitions!.node, 'submit')
  const client = await RespClient.connect(cluster.port)
  // PING waits for the reply before it.
  client.send(Buffer.concat([['INCR', 'a'], ['PING'], ['INCR', 'a']].map(encodeCommand)))
  await client.replies(3)
  await client.call('INCR', 'a')
  client.close()
  expect(submit.mock.calls.map((call) => call.at(-1))).toEqual([400, 20, 400])
})
