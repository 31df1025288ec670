import { execFile } from 'node:child_process'
import { caskadePath } from '@caskade/server/processes'
import { createTestCluster, type TestCluster } from '@caskade/server/testing'
import { open, type RemoteDatabase } from 'caskade'
import { onTestFinished } from 'vitest'

export const timeoutMs = 60_000

export const urlOf = ({ nodes }: TestCluster): `caskade://${string}` =>
  `caskade://${nodes.map(({ host, port }) => `${host}:${port}`)}`

/** A test cluster and its client. Both end with the test. */
export async function clusterOf(
  nodes: number,
  configOf: (node: number) => object = () => ({}),
  replicas = 3,
): Promise<{ cluster: TestCluster; db: RemoteDatabase }> {
  const cluster = await createTestCluster({
    nodes,
    replicas,
    config: (node) => ({ requestTimeoutMs: 30_000, ...configOf(node) }),
  })
  onTestFinished(() => cluster.close())
  const db = await open(urlOf(cluster), { timeoutMs })
  onTestFinished(() => db.close())
  return { cluster, db }
}

export function caskade(...args: string[]): Promise<{ code: unknown; text: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [caskadePath, ...args], (error, out, err) =>
      resolve({ code: error?.code ?? 0, text: out + err }),
    )
  })
}
