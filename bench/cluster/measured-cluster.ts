import { slotCount, slotOfKey } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import type { MeasuredServer } from '../redis/measured-server.js'
import { type ReadCounts, sum } from '../runner/index.js'
import { closedLoop, keyOf, type Load, type LoadClient } from './cluster-load.js'

/** A port for clients, and the numbers of the keys that they use there. */
export interface Target {
  port: number
  keys: Int32Array
}

export interface Usage {
  /** Of all processes, with all their threads. */
  cpuUs: number
  /** The part of their main threads. */
  mainUs: number
  /** Of the largest process. */
  rssBytes: number
  /** That the nodes have sent each other. */
  frames?: number
  /** Of the node that has finished the fewest. */
  compactions?: number
}

/** Servers on this machine that store the same records together. */
export interface MeasuredCluster extends AsyncDisposable {
  /** For clients that know the leader of each key. */
  readonly leaders: readonly Target[]
  /** For clients that go anywhere. Empty: this cluster refuses them. */
  readonly anywhere: readonly Target[]
  connect(port: number, load: Load): LoadClient
  usage(): Promise<Usage>
  /** Of all nodes. Only Caskade has it. */
  readCounts?(): Promise<ReadCounts>
}

export const usageOf = async (servers: readonly MeasuredServer[]): Promise<Usage> => ({
  cpuUs: sum(servers.map((server) => server.cpuUs() + server.childrenCpuUs())),
  mainUs: sum(servers.map((server) => server.mainCpuUs())),
  rssBytes: Math.max(...servers.map((server) => server.rssBytes())),
})

export const allKeys = (keys: number): Int32Array => new Int32Array(keys).map((_, number) => number)

/** Asks the node at this port as a cluster client does. For each slot, the port of its leader. */
export async function leaderPortsAt(askedPort: number, password?: string): Promise<Uint16Array> {
  const client = await RespClient.connect(askedPort)
  if (password !== undefined) await client.call('AUTH', password)
  const reply = await client.call('CLUSTER', 'SLOTS').finally(() => client.close())
  const portOfSlot = new Uint16Array(slotCount)
  // The first and the last slot of a run, then the host and the port of its leader.
  for (const [, first, last, port] of reply.matchAll(/:(\d+)\s+:(\d+)\s+\*\d+\s+\$\d+\s+\S+\s+:(\d+)/g))
    portOfSlot.fill(Number(port), Number(first), Number(last) + 1)
  return portOfSlot
}

/** For each leader, the keys of its slots. */
export async function leadersAt(askedPort: number, keys: number, password?: string): Promise<Target[]> {
  const portOfSlot = await leaderPortsAt(askedPort, password)
  const found = new Map<number, number[]>([...new Set(portOfSlot)].map((port) => [port, []]))
  for (let number = 0; number < keys; number++) {
    const key = Buffer.from(keyOf(number))
    found.get(portOfSlot[slotOfKey(key, 0, key.length)]!)!.push(number)
  }
  return Array.from(found, ([port, numbers]) => ({ port, keys: Int32Array.from(numbers) }))
}

/** Writes each key at least once. */
export async function fill({ leaders, connect }: Pick<MeasuredCluster, 'leaders' | 'connect'>): Promise<void> {
  await Promise.all(
    leaders.map(async ({ port, keys }) => {
      let at = 0
      const next = () => keys[at++ % keys.length]!
      const clients = Array.from({ length: 8 }, () => connect(port, { pipeline: 64, next, reads: 0 }))
      await new Promise<void>((resolve) => {
        closedLoop(clients)
        for (const client of clients) {
          const { onFree } = client
          client.onFree = () => (at < keys.length ? onFree() : resolve())
        }
      })
      await Promise.all(clients.map((client) => client.stop()))
    }),
  )
}
