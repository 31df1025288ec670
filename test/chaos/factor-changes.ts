import { callAll } from './bulk-commands.js'
import { addViolation, type LoadedCluster } from './loaded-cluster.js'
import type { NodeProcess } from './node-process.js'
import { runCommand } from './node-processes.js'

// The buckets of `caskade verify` keep their N, because its checkers must know each request's quorums. The N of this
// multi-master bucket follows the replication factor. It gets new keys during each change.
const prefix = 'following:'
const bucketPath = `buckets/${encodeURIComponent(prefix)}`
const keysPerStep = 200

/** Two steps per change: before it, and during it. */
const keysOf = (step: number): string[] => Array.from({ length: keysPerStep }, (_, i) => `${prefix}${step}.${i}`)

/** Changes the replication factor through a node of a complete cluster. `fault` begins when the change is accepted. */
export async function setReplicas(
  cluster: LoadedCluster,
  replicas: number,
  through: NodeProcess,
  fault?: () => Promise<void>,
): Promise<void> {
  const { nodes, findings, print } = cluster
  const [before, change, startMs] = [nodes.replicas, findings.faults.replicas ?? 0, performance.now()]
  print(`from ${before} to ${replicas} replicas`)
  if (change === 0) await setBucketReplicas(cluster, before)
  await writeKeys(cluster, 2 * change)
  if (replicas < before) await setBucketReplicas(cluster, replicas)
  await runCommand(through, `replicas ${replicas} --confirm${fault ? '' : ' --wait'}`)
  nodes.replicas = replicas
  findings.faults.replicas = change + 1
  await Promise.all([
    fault?.(),
    writeKeys(cluster, 2 * change + 1),
    replicas > before && setBucketReplicas(cluster, replicas),
  ])
  await nodes.complete()
  print(`  complete after ${Math.round(performance.now() - startMs)} ms`)
  await checkFollowingBucket(cluster)
}

/** Resolves when the bucket has finished the change. */
async function setBucketReplicas({ nodes, clients }: LoadedCluster, n: number): Promise<void> {
  if (clients.multiMaster === undefined) return
  const settings = { kind: 'multi-master', n, r: (n >> 1) + 1, w: (n >> 1) + 1 }
  await nodes.until(`the bucket does not get ${n} owners`, async () => {
    const node = nodes.members.find(({ isRunning }) => isRunning)!
    const bucket = await node.ask<{ state: string }>(bucketPath, settings, 'PUT')
    return bucket.state === 'active' ? undefined : JSON.stringify(bucket)
  })
}

async function writeKeys(cluster: LoadedCluster, step: number): Promise<void> {
  await callAll(
    cluster,
    keysOf(step).map((key) => ['SET', key, key]),
  )
}

/** Reads all keys that were written during changes of the factor. */
export async function checkFollowingBucket(cluster: LoadedCluster): Promise<void> {
  const keys = Array.from({ length: 2 * cluster.findings.faults.replicas! }, (_, step) => keysOf(step)).flat()
  const replies = await callAll(
    cluster,
    keys.map((key) => ['GET', key]),
  )
  const lost = keys.filter((key, i) => replies[i]!.split('\r\n')[1] !== key)
  if (lost.length > 0)
    addViolation(
      cluster.findings,
      `with ${cluster.nodes.replicas} replicas, ${lost.length} keys are lost, first ${lost[0]}`,
    )
}
