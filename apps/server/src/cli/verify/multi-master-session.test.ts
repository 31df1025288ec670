import type { Bucket } from '@caskade/cluster/internal/checking'
import { expect, test } from 'vitest'
import { contextHeader, contextText } from '../../routing/multi-master/context-text.js'
import type { HttpRequest } from '../client/node-client.js'
import type { HttpConnections } from './http-connections.js'
import type { TargetNode } from './load.js'
import { MultiMasterSession } from './multi-master-session.js'

/**
 * Reads a key from a fake node, which returns a causal context with the timestamp `stampMs`. Then writes the key with
 * that context, which the node rejects.
 */
async function refusedWrite(stampMs: number) {
  const context = Buffer.alloc(15)
  context[0] = 0xc2
  context.writeUIntBE(stampMs, 1, 6)
  const request = async (_: TargetNode, { method, accept = [] }: HttpRequest) => {
    if (method === 'GET')
      return { status: 200, headers: { [contextHeader]: contextText(context) }, body: '{"value":"v"}' }
    if (!accept.includes(400)) throw new Error('a wrong answer')
    return { status: 400, headers: {}, body: '{"error":{"code":"CASKADE_BAD_REQUEST"}}' }
  }
  const session = new MultiMasterSession(1, { request } as unknown as HttpConnections, () => 1)
  const key = { bucket: { name: 'b', n: 3, r: 2, w: 2 } as Bucket, key: 'k' }
  await session.run({} as TargetNode, 'get', key, 'quorum')
  return session.run({} as TargetNode, 'put', key, 'quorum')
}

test('a node may refuse a context only if a wrong clock has put its stamp in the future', async () => {
  expect(await refusedWrite(Date.now() + 3_600_000)).toMatchObject({ outcome: 'failed' })
  await expect(refusedWrite(Date.now())).rejects.toThrow('a wrong answer')
})
