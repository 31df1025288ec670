import { slotOfKey } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { startCaskadeCluster } from '../cluster/caskade-cluster.js'
import { leaderPortsAt } from '../cluster/measured-cluster.js'
import { sum } from '../runner/index.js'
import { type MeasuredServer, startCaskade, startRedis } from './measured-server.js'

/** Keys with this tag are led by the server at `Subject.port`. */
export const tag = '{a}'

/** One server, or several that have copies of the same keys. */
export interface Subject extends AsyncDisposable {
  /** Such as `redis`, or `caskade-3` for three nodes. */
  readonly name: string
  readonly port: number
  /** Of a server that passes commands on to `port`, if there is one. */
  readonly otherPort: number
  readonly pids: readonly number[]
  /** Of all its processes. */
  cpuUs(): Promise<number>
  /** A server alone is stopped afterwards, so that its background work slows only itself. */
  awake<T>(work: () => Promise<T>): Promise<T>
}

function subjectOf(name: string, servers: readonly MeasuredServer[]): Subject {
  const { port, program } = servers[0]!
  return {
    name: servers.length === 1 ? name : `${name}-${servers.length}`,
    port,
    otherPort: port,
    pids: servers.map((server) => server.program.pid),
    cpuUs: async () => sum(servers.map((server) => server.cpuUs())),
    awake(work) {
      if (servers.length > 1) return work()
      program.child.kill('SIGCONT')
      return work().finally(() => program.child.kill('SIGSTOP'))
    },
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()))),
  }
}

/** All servers but the first are replicas. Replies do not wait for them. */
export async function redisSubject(count: number): Promise<Subject> {
  const servers = [await startRedis(['--repl-diskless-sync-delay', '0'])]
  while (servers.length < count) {
    const replica = await startRedis(['--replicaof', '127.0.0.1', `${servers[0]!.port}`])
    servers.push(replica)
    const client = await RespClient.connect(replica.port)
    await replica.ready(async () => (await client.call('INFO', 'replication')).includes('master_link_status:up'))
    client.close()
  }
  return subjectOf('redis', servers)
}

export async function caskadeSubject(count: number): Promise<Subject> {
  if (count === 1) return subjectOf('caskade', [await startCaskade()])
  const cluster = await startCaskadeCluster(count, 0)
  const all = cluster.processes.map(({ ports }) => ports)
  const named = (await leaderPortsAt(all[0]!.resp))[slotOfKey(Buffer.from(tag), 0, tag.length)]
  const leader = all.find(({ resp, clusterClient }) => resp === named || clusterClient === named)!
  return {
    name: `caskade-${count}`,
    port: leader.resp,
    otherPort: all.find((ports) => ports !== leader)!.resp,
    pids: cluster.processes.map(({ pid }) => pid),
    cpuUs: async () => (await cluster.usage()).cpuUs,
    awake: (work) => work(),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
