import { ServerProcess } from '@caskade/server/processes'
import { createTestCluster } from '@caskade/server/testing'
import { expect } from 'vitest'
import { TemporaryDirectory } from './temporary-directory.js'

/** A node that clients of a test connect to. */
export interface TestedNode {
  readonly respPort: number
  /** Kills it, and starts it again with the same data and port. */
  restart(): Promise<void>
  close(): Promise<void>
}

/** `args`: more flags for `caskade server`. */
async function standalone(args: string[] = []): Promise<TestedNode> {
  const directory = new TemporaryDirectory()
  let server = await ServerProcess.start({ directory: directory.path, args })
  const { respPort } = server
  return {
    respPort,
    async restart() {
      await server.signal('SIGKILL')
      server = await ServerProcess.start({ directory: directory.path, respPort, args })
    },
    async close() {
      expect(await server.signal('SIGTERM')).toBe(0)
      directory[Symbol.dispose]()
    },
  }
}

/** With one or two partitions, one of three nodes passes all commands on. */
export async function leadingNothing(partitions: 1 | 2): Promise<TestedNode> {
  const config = { requestTimeoutMs: 30_000, clusterSecret: { secrets: ['users need it'] } }
  const cluster = await createTestCluster({ nodes: 3, partitions, config })
  // Each partition has one of these keys.
  const leaders = new Set([cluster.leaderOf('a'), cluster.leaderOf('b')])
  expect(leaders.size).toBe(partitions)
  const node = cluster.nodes.find((each) => !leaders.has(each))!
  return {
    respPort: node.server.resp.port,
    restart: () => cluster.kill(node).then(() => cluster.restart(node)),
    close: () => cluster.close(),
  }
}

/** For `describe.each`: tests of clients run at both. */
export const testedNodes = [
  { where: 'at a node alone', start: standalone, isStandalone: true },
  { where: 'at a node that leads nothing', start: () => leadingNothing(2), isStandalone: false },
]
