import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '@caskade/loadgen/testing'
import { expect, onTestFinished, vi } from 'vitest'
import type { NodeConfig } from '../config/node-config.js'
import { type Node, startNode } from '../node.js'
import { redisClient } from './redis-client.js'
import { temporaryDirectory } from './test-node.js'

export const pollOptions = { timeout: 90_000, interval: 50 }

/**
 * Returns helpers to start nodes in this process that keep their peer ports, HTTP ports and directories across
 * restarts. Node `i` has the peer address `peer(i)` and the machine name `machine-i`.
 */
export async function fixedNodes(common: Partial<NodeConfig> = {}) {
  const directory = await temporaryDirectory()
  const ports = await freePorts(20)
  const stopping = new AbortController()
  const started: Promise<Node>[] = []
  onTestFinished(async () => {
    stopping.abort()
    await Promise.all(started.map((starting) => starting.then((node) => node.halt()).catch(() => {})))
  })
  const dataDir = (i: number) => join(directory, `${i}`)
  const peerPort = (i: number) => ports[i]!
  const httpPort = (i: number) => ports[10 + i]!
  const peer = (i: number) => `127.0.0.1:${peerPort(i)}`
  function start(i: number, config: Partial<NodeConfig> = {}): Promise<Node> {
    const perNode = { dataDir: dataDir(i), machine: `machine-${i}`, peerPort: peerPort(i), httpPort: httpPort(i) }
    const defaults = { respPort: 0, partitions: 16, requestTimeoutMs: 60_000, signal: stopping.signal }
    const starting = startNode({ ...defaults, ...common, ...perNode, ...config })
    starting.catch(() => {})
    started.push(starting)
    return starting
  }
  async function probe(i: number, path = '/readyz'): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${httpPort(i)}${path}`, { headers: { connection: 'close' } })
    return `${response.status} ${await response.text()}`
  }
  return {
    dataDir,
    peerPort,
    peer,
    start,
    probe,
    url: (i: number) => `http://127.0.0.1:${httpPort(i)}`,
    empty: (i: number) => rmSync(dataDir(i), { recursive: true }),
    untilProbe: (i: number, text: string) =>
      vi.waitFor(async () => expect(await probe(i)).toContain(text), pollOptions),
    async run(node: Node, command: string): Promise<string> {
      const auth = node.config.password === undefined ? [] : [`AUTH ${node.config.password}`]
      return (await redisClient(node)).last(...auth, command)
    },
  }
}

/**
 * Waits until the node sees exactly these members, all alive, and every partition has a leader and all its replicas.
 */
export function untilHealthy(node: Node, numbers: readonly number[]): Promise<void> {
  return vi.waitFor(() => {
    const { members, withoutLeader, withFewerCopies } = node.partitions!.node.overview!
    const present = members.filter(({ state }) => state !== 'removed')
    expect(present.map(({ number, state, deadForMs }) => [number, state, deadForMs])).toEqual(
      numbers.map((number) => [number, 'up', undefined]),
    )
    expect([withoutLeader, withFewerCopies]).toEqual([0, 0])
  }, pollOptions)
}
