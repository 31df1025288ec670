import { mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { NodeConfig } from '../config/node-config.js'
import { type Node, startNode } from '../node.js'
import { multiMasterKind, strongKind } from './bucket-kinds.js'
import { createTestCluster, testPartitions } from './test-cluster.js'

/** Creates a directory that is removed after the test. */
export async function temporaryDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'caskade-server-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  return directory
}

export interface TestNode {
  node: Node
  url: string
}

/** Starts a node on free ports, by default with a new directory. It is stopped after the test. */
export async function testNode(config: Partial<NodeConfig> = {}): Promise<TestNode> {
  const node = await startNode({
    dataDir: config.dataDir ?? (await temporaryDirectory()),
    respPort: 0,
    httpPort: 0,
    drainMs: 500,
    ...config,
  })
  onTestFinished(() => node.close())
  return { node, url: `http://127.0.0.1:${node.http.port}` }
}

/**
 * Like `testNode`, but returns the node of a three-node cluster that leads no partition, and so forwards all commands.
 */
async function forwardingNode(config: Partial<NodeConfig> = {}): Promise<TestNode> {
  const cluster = await createTestCluster(config)
  onTestFinished(() => cluster.close())
  const node = cluster.nodes[2]!
  return { node, url: `http://127.0.0.1:${node.http.port}` }
}

/** Cases for `describe.each` that run a test on a standalone node, and on a cluster node that forwards all commands. */
export const deployments = [
  { where: 'at a node alone', kind: strongKind, testNode },
  { where: 'at a node that leads nothing', kind: strongKind, testNode: forwardingNode },
]

/** Like `testNode`, but with a multi-master default bucket, which makes the node a cluster of its own. */
export const multiMasterNode = (config: Partial<NodeConfig> = {}): Promise<TestNode> =>
  testNode({
    defaultBucket: 'multi-master',
    peerPort: 0,
    partitions: testPartitions,
    requestTimeoutMs: 30_000,
    ...config,
  })

/** `deployments`, and a cluster with a multi-master default bucket. */
export const deploymentsOfBothKinds = [
  ...deployments,
  {
    where: 'in a multi-master cluster',
    kind: multiMasterKind,
    testNode: (config: Partial<NodeConfig> = {}) => forwardingNode({ ...config, defaultBucket: 'multi-master' }),
  },
]

/** Sends the chunks, and resolves to everything that the node sends until it closes the connection. */
export function rawExchange(port: number, ...chunks: (string | Buffer)[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1')
    const received: Buffer[] = []
    socket.on('connect', () => {
      for (const chunk of chunks) socket.write(chunk)
    })
    socket.on('data', (chunk: Buffer) => received.push(chunk))
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // Ignore resets, because the node may close the connection while the test is still sending.
      if (error.code !== 'ECONNRESET' && error.code !== 'EPIPE') reject(error)
    })
    socket.on('close', () => resolve(Buffer.concat(received).toString('latin1')))
  })
}
