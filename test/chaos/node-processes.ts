import { execFile } from 'node:child_process'
import { caskadePath } from '@caskade/server/processes'
import { succeedsWithin } from '@caskade/server/verify'
import type { Layout } from './layout.js'
import type { Machines } from './machines.js'
import { NodeProcess } from './node-process.js'

/** What a node tells of its cluster: see `GET /api/v1/cluster`. */
export interface Cluster {
  readonly node: number
  readonly withoutLeader: number
  readonly withFewerCopies: number
  readonly spareNodes: number
  readonly spareZones: number
  readonly nodes: readonly {
    readonly node: number
    readonly leads: number
    readonly unfitReasons?: readonly string[]
    readonly recopy?: { phase: string; brake?: string }
  }[]
}

/** Of the command `caskade`: the data is damaged. */
export const corruptionExit = 4

const pollMs = 400
/** Nodes with clients move partitions slowly on a busy machine. */
const changeMsMax = 600_000

export const memberNumberOf = async (node: NodeProcess): Promise<number> => (await node.ask<Cluster>('cluster')).node

/** Runs a `caskade` command against a node. Rejects unless its exit code is 0 or `acceptedCode`. */
export function runCommand(
  { http }: NodeProcess,
  command: string,
  acceptedCode = 0,
): Promise<{ code: number; out: string }> {
  const args = [caskadePath, ...command.split(' '), '--url', `http://${http.host}:${http.port}`]
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { timeout: changeMsMax }, (error, out, errors) => {
      if (error === null || error.code === acceptedCode) resolve({ code: error ? acceptedCode : 0, out: out.trim() })
      else reject(new Error(`${command} has ended with ${error.code ?? error.signal}: ${out}${errors}`))
    })
  })
}

/** The nodes of a cluster, each in a process of its own, and what an operator does with them. */
export class NodeProcesses {
  /** By number. Also those that were removed. */
  readonly all: NodeProcess[] = []
  /** Those that clients may use. */
  members: readonly NodeProcess[] = []
  /** The replication factor that a complete cluster must have. */
  replicas: number
  /** The lowest N of any multi-master bucket. It also limits the failures that the cluster tolerates. */
  bucketReplicasMin: number = Number.POSITIVE_INFINITY
  readonly layout: Layout | undefined
  readonly #directory: string
  readonly #count: number
  readonly #machines: Machines | undefined

  private constructor(directory: string, count: number, machines: Machines | undefined, layout: Layout | undefined) {
    this.layout = layout
    this.replicas = layout?.replicas ?? 3
    this.#directory = directory
    this.#count = count
    this.#machines = machines
  }

  /** Starts the first of `count` nodes. */
  static async start(directory: string, count: number, machines?: Machines, layout?: Layout): Promise<NodeProcesses> {
    const nodes = new NodeProcesses(directory, count, machines, layout)
    // Paused processes would stay for ever.
    process.once('exit', () => void nodes.end())
    await nodes.add(1)
    return nodes
  }

  /** Starts the others, which join the first one. The cluster may not be complete yet. */
  async join(): Promise<void> {
    // The order of joins decides where the voters are at first, so nodes with zones join one by one.
    if (this.layout === undefined) await this.add(this.#count - 1)
    else while (this.members.length < this.#count) await this.add(1)
  }

  /** From their next start on, all members have the same `--join`, which names them all. */
  shareJoinList(): void {
    for (const node of this.members) node.seeds = () => this.members
  }

  get respPorts(): readonly number[] {
    return this.members.map(({ resp }) => resp.port)
  }

  /** Kills a node, and starts it again after `work`. */
  async killDuring(node: number, work: () => Promise<void>): Promise<void> {
    await this.all[node]!.stop('SIGKILL')
    await work()
    await this.all[node]!.start()
  }

  async add(count: number): Promise<void> {
    const added: NodeProcess[] = []
    while (added.length < count) added.push(await this.#create(this.members))
    await Promise.all(added.map((node) => node.start()))
    this.members = [...this.members, ...added]
  }

  /** Resolves when the node has given away all partitions, and was told to take its share again. */
  async drainAndAdd(node: NodeProcess): Promise<void> {
    const number = await memberNumberOf(node)
    await this.#change(node, { drain: [number] })
    await this.until(`${node} is not drained`, () => this.#movesLeft(node))
    await this.#change(node, { add: [number] })
  }

  /** Resolves when their processes have ended by themselves. */
  async remove(nodes: readonly NodeProcess[]): Promise<void> {
    const others = this.members.filter((node) => !nodes.includes(node))
    for (const node of nodes) node.expectExit()
    await this.#change(others[0]!, { remove: await Promise.all(nodes.map(memberNumberOf)) })
    await this.until(
      'removed nodes do not end with 0',
      async () => nodes.find(({ server }) => server!.exit !== 0)?.server?.output,
    )
    this.members = others
  }

  /** Kills the node for good. After `meanwhile`, a new one with an empty disk takes its place. */
  async replace(dead: NodeProcess, meanwhile: () => Promise<void>): Promise<void> {
    const replaces = await memberNumberOf(dead)
    await dead.stop('SIGKILL')
    await meanwhile()
    const others = this.members.filter((node) => node !== dead)
    const node = await this.#create([])
    await node.start()
    await node.ask('cluster/join', { members: others.map(({ peerAddress }) => peerAddress), replaces })
    this.members = [...others, node]
  }

  /**
   * Resolves when each node says that each partition has a leader and all its copies, that none moves, that each node
   * leads some, and that as many nodes may fail as the replication factor allows. With zones and redundancy, also any zone.
   */
  async complete(timeoutMs = changeMsMax): Promise<void> {
    const unmetReason = async () => {
      for (const node of this.members) {
        const found = (await this.#movesLeft(node)) ?? this.#unmetReasonOf(await node.ask('cluster'))
        if (found !== undefined) return `${node} says ${found}`
      }
      return undefined
    }
    await this.until('the cluster is not complete', unmetReason, timeoutMs)
  }

  /** Resolves when the cluster is complete, and each node leads at least nine tenths of its share. */
  async balanced(): Promise<void> {
    await this.complete()
    await this.until('the leaders are not balanced', async () => {
      const leads = (await this.members[0]!.ask<Cluster>('cluster')).nodes.map((node) => node.leads)
      const share = leads.reduce((a, b) => a + b) / leads.length
      return Math.min(...leads) >= Math.floor(0.9 * share) ? undefined : leads.join()
    })
  }

  /** Resolves when `asked` reports one of these phases or brakes for the re-replication of a member. */
  untilRecopy(asked: NodeProcess, member: number, stages: readonly string[]): Promise<void> {
    return this.until(`the copying for member ${member} is not ${stages.join(' or ')}`, async () => {
      const { recopy } = (await asked.ask<Cluster>('cluster')).nodes.find(({ node }) => node === member)!
      return stages.includes(recopy?.brake ?? recopy?.phase ?? '') ? undefined : JSON.stringify({ recopy })
    })
  }

  /**
   * Runs `caskade check --cluster`, which also waits until damage has healed. Returns what it has said if it has found damage
   * or copies that differ, and throws if it was not complete.
   */
  async scrub(): Promise<string | undefined> {
    const { code, out } = await runCommand(this.members[0]!, 'check --cluster --no-progress', corruptionExit)
    return code === 0 ? undefined : out
  }

  /** Ends all processes. */
  async end(): Promise<void> {
    await Promise.all(this.all.map((node) => node.end()))
  }

  async #create(seeds: readonly NodeProcess[]): Promise<NodeProcess> {
    const node = await NodeProcess.create(this.#directory, this.all.length, seeds, this.#machines, this.layout)
    this.all.push(node)
    return node
  }

  async #change(through: NodeProcess, change: object): Promise<void> {
    await this.until('a change is refused', async () => void (await through.ask('cluster/changes', change)))
  }

  async #movesLeft(node: NodeProcess): Promise<string | undefined> {
    const moves = await node.ask<{ done: boolean }>('cluster/moves')
    return moves.done ? undefined : JSON.stringify(moves)
  }

  #unmetReasonOf(cluster: Cluster): string | undefined {
    const { withoutLeader, withFewerCopies, spareNodes, spareZones } = cluster
    const nodes = cluster.nodes.filter(({ recopy }) => recopy?.phase !== 'copied')
    const allLead = nodes.length === this.members.length && nodes.every(({ leads }) => leads > 0)
    const minority = Math.min(this.replicas, this.bucketReplicasMin) >> 1
    const toleratesZoneLoss = this.layout === undefined || minority === 0 || spareZones > 0
    const isRedundant = spareNodes >= minority && toleratesZoneLoss
    return withoutLeader + withFewerCopies === 0 && isRedundant && allLead ? undefined : JSON.stringify(cluster)
  }

  /** `unmetReason` returns or throws what is still missing. */
  async until(failure: string, unmetReason: () => Promise<string | undefined>, timeoutMs = changeMsMax): Promise<void> {
    let last: string | undefined
    const check = async () => {
      for (const node of this.all) node.throwIfCrashed()
      last = await unmetReason().catch(String)
      return last === undefined
    }
    if (!(await succeedsWithin(timeoutMs, check, pollMs))) throw new Error(`after ${timeoutMs} ms ${failure}: ${last}`)
  }
}
