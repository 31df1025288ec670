import { dirname, join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { caskadePath } from '@caskade/server/processes'
import { expect, onTestFinished, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { config, pollOptions } from './machines.js'
import { ReleaseNode } from './release-node.js'
import { type } from './runbook-steps.js'

export const present = join(dirname(caskadePath), '../..')
const keys = Array.from({ length: 40 }, (_, i) => `cart:${i}`)

/** Three nodes that are not started yet, with requests for 40 keys of the bucket `cart:`. */
export async function threeNodes(installed: string) {
  const directory = new TemporaryDirectory()
  const ports = await freePorts(9)
  const nodes = [0, 1, 2].map((i) => {
    const own = { peer: ports[3 * i]!, resp: ports[3 * i + 1]!, http: ports[3 * i + 2]! }
    const settings = { ...config, machine: `m${i}`, join: i === 0 ? [] : [`127.0.0.1:${ports[0]}`] }
    return new ReleaseNode(installed, join(directory.path, `${i}`), own, {
      ...settings,
      repairIntervalSeconds: 1,
      requestTimeoutMs: 30_000,
    })
  }) as [ReleaseNode, ReleaseNode, ReleaseNode]
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')))
    directory[Symbol.dispose]()
  })
  async function call(method: string, path: string, body?: object, { ports } = nodes[0]) {
    const sent = body && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(`http://127.0.0.1:${ports.http}/api/v1/${path}`, { method, ...sent })
    return (await response.json()) as { value?: string; siblings?: unknown[]; state?: string }
  }
  return {
    nodes,
    caskade: (command: string) =>
      type({ httpPortOf: () => nodes[0].ports.http, remote: async () => {} }, `caskade ${command}`),
    createBucket: async (rule: string) =>
      expect(await call('PUT', 'buckets/cart:', { kind: 'multi-master', rule })).toMatchObject({ state: 'active' }),
    complete: () =>
      vi.waitFor(async () => {
        for (const node of nodes)
          expect(await call('GET', 'cluster', undefined, node)).toMatchObject({
            withoutLeader: 0,
            withFewerCopies: 0,
            spareNodes: 1,
          })
      }, pollOptions),
    write: (value: string, level: string, node = nodes[0]) =>
      Promise.all(keys.map((key) => call('PUT', `kv/${key}?consistency=${level}`, { value }, node))),
    async values(level: string, node = nodes[0]) {
      const replies = await Promise.all(
        keys.map((key) => call('GET', `kv/${key}?consistency=${level}`, undefined, node)),
      )
      return new Set(replies.map(({ value }) => value))
    },
  }
}
