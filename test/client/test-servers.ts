import type { TestCluster } from '@caskade/server/testing'
import type { ServerUrl } from 'caskade'
import { vi } from 'vitest'

/** For a busy machine. */
export const patient = { timeoutMs: 60_000 }

export const urlOf = (...nodes: { port: number }[]): ServerUrl =>
  `caskade://${nodes.map(({ port }) => `127.0.0.1:${port}`)}`

export const eventually = <T>(check: () => T | Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 60_000, interval: 10 })

export const withCode = (code: string) => ({ name: 'CaskadeError', code: `CASKADE_${code}` })

/** Resolves when each node knows where clients reach the others. */
export const advertised = (cluster: TestCluster): Promise<unknown> =>
  vi.waitUntil(
    () =>
      cluster.nodes.every(({ server }) =>
        server.partitions!.node.topology!.members.every((member) => member.clientAddresses),
      ),
    { timeout: 60_000, interval: 10 },
  )

export async function putBucket({ url }: TestCluster, prefix: string, settings: object): Promise<void> {
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(settings) }
  const response = await fetch(`${url}/api/v1/buckets/${prefix}`, request)
  if (!response.ok) throw new Error(await response.text())
}
