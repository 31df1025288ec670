import { RespClient } from '@caskade/client/internal'
import { expect, test } from 'vitest'
import { createTestCluster } from '../../test-cluster/index.js'
import { Verification } from './verification.js'

test.for([
  ['half of a transfer', 'INCRBY', 'money0', '5', 'the sum of all accounts is 5'],
  ['half of two appends', 'APPEND', 'list0', 'v0,', 'v0 is in \0list0, but its transaction was refused'],
] as const)('the clients find %s', async ([, command, key, value, violation]) => {
  await using cluster = await createTestCluster()
  const { resp, http } = cluster.node(1).server
  const target = { nodes: () => [{ number: 1, resp, http }], partitions: 4, requestTimeoutMs: 30_000 }
  const verification = new Verification(target, { seed: 1, speed: 20 })
  await expect.poll(() => verification.partitions.availability.all?.requests, { timeout: 60_000 }).toBeGreaterThan(50)
  await verification.stop()
  const client = await RespClient.connect(cluster.port)
  await client.call(command, `${verification.context.prefix}{0}group0:${key}`, value)
  client.close()
  const { checks } = await verification.check().finally(() => verification.close())
  expect(checks.flatMap(({ violations }) => violations)).toEqual([violation])
})
