import { strict as assert } from 'node:assert'
import { SeededRandom } from '@caskade/engine/testing'
import type { FoundingPlan, MemberSummary, NewNodeInfo, NodeInfo } from '../node/node-info.js'
import { clusterIdOf, type DiscoveryResult, nextStartStep, type StartStep } from '../node/start-policy.js'
import type { NodeId } from '../port/identity.js'

/*
 * Randomized simulation of cluster bootstrap. All nodes have the same `--join` option, which lists all of them. A
 * starting node queries the other nodes in rounds, and each query is answered at a different moment. Between any two
 * events, a process may be killed, a disk wiped or an address changed, and a name may resolve to nothing or to the
 * wrong node. Consensus on membership within a cluster is assumed, not simulated.
 */

interface Disk {
  id?: NodeId
  promise?: FoundingPlan
  cluster?: Cluster
}

interface Cluster {
  readonly id: string
  readonly founding: FoundingPlan
  readonly members: Omit<MemberSummary, 'isDead'>[]
}

interface Process {
  readonly id: NodeId
  nodeInfo: NewNodeInfo
  /**
   * The responses so far in this process's current round of discovery, in which it queries each node of the `--join`
   * list.
   */
  answers: DiscoveryResult[]
  undiscovered: number[]
  /** The bootstrap action that this process has decided on, but not yet persisted. */
  step: StartStep | undefined
}

interface Machine {
  readonly name: string
  address: string
  disk: Disk
  process: Process | undefined
}

export interface FoundingReport {
  /**
   * Number of clusters that were bootstrapped during the run. It exceeds 1 only if every disk of an earlier cluster was
   * wiped.
   */
  readonly clusters: number
  readonly replaced: number
  readonly highestBallot: number
}

export class FoundingWorld {
  readonly #random: SeededRandom
  readonly #decide: typeof nextStartStep
  readonly #machines: Machine[]
  readonly #clusters = new Map<string, Cluster>()
  #faultsEnded = false
  #replaced = 0
  #highestBallot = 0

  /** `decide` chooses a starting node's next bootstrap action. Tests may pass a version with a deliberate bug. */
  constructor(seed: number, decide = nextStartStep) {
    this.#random = new SeededRandom(seed)
    this.#decide = decide
    this.#machines = Array.from({ length: this.#random.between(2, 6) }, (_, i) => ({
      name: `node-${i}`,
      address: `address-${i}`,
      disk: {},
      process: undefined,
    }))
  }

  /**
   * @throws AssertionError if two clusters exist simultaneously, or if the nodes do not form one cluster after the
   * faults have ended
   */
  run(): FoundingReport {
    const faultShare = this.#random.pick([0.005, 0.02, 0.1])
    for (let left = this.#random.between(0, 800); left > 0; left--) {
      if (this.#random.chance(faultShare)) this.#fault()
      this.#act(this.#random.pick(this.#machines))
    }
    this.#faultsEnded = true
    const isDone = () => this.#machines.every(({ disk, process }) => disk.cluster && process)
    for (let left = 3000; left > 0 && !isDone(); left--) this.#act(this.#random.pick(this.#machines))
    const cluster = this.#machines.find(({ disk }) => disk.cluster)?.disk.cluster
    assert.ok(cluster, 'no cluster was founded')
    assert.ok(isDone() || !this.#hasMajority(cluster), 'a node has not come into a cluster that works')
    return { clusters: this.#clusters.size, replaced: this.#replaced, highestBallot: this.#highestBallot }
  }

  #fault(): void {
    const random = this.#random
    const kind = random.pick(['kill', 'kill', 'kill all', 'empty', 'empty the first', 'new addresses'] as const)
    const hit = kind === 'empty the first' ? this.#machines[0]! : random.pick(this.#machines)
    hit.process = undefined
    if (kind.startsWith('empty')) hit.disk = {}
    if (kind === 'kill all' || kind === 'new addresses')
      for (const machine of this.#machines) machine.process = undefined
    if (kind !== 'new addresses') return
    const known = this.#machines.map(({ address }) => address)
    const addresses = random.chance(0.5) ? random.shuffled(known) : known.map(() => this.#hex())
    for (const [i, machine] of this.#machines.entries()) machine.address = addresses[i]!
  }

  #act(machine: Machine): void {
    const { process, disk } = machine
    if (process === undefined) {
      if (this.#faultsEnded || this.#random.chance(0.3)) machine.process = this.#start(machine)
    } else if (disk.cluster !== undefined) this.#readdress(machine, disk.cluster)
    else if (process.step !== undefined) {
      this.#applyStep(machine, process, process.step)
      Object.assign(process, this.#newRound())
    } else if (process.undiscovered.length > 0)
      process.answers.push(this.#discover(machine, process.undiscovered.pop()!))
    else
      process.step = this.#decide(
        { nodeInfo: process.nodeInfo, clusterId: undefined, hasListened: true },
        process.answers,
        [],
      )
  }

  #start({ name, address, disk }: Machine): Process {
    const id = disk.id ?? this.#hex()
    const terms = { join: this.#machines.map((each) => each.name), partitions: 16, protocol: 11 }
    const self = { id, host: name, zone: '', address }
    return { id, nodeInfo: { state: 'new', self, terms, promise: disk.promise }, ...this.#newRound() }
  }

  #newRound() {
    return { answers: [], undiscovered: this.#random.shuffled([...this.#machines.keys()]), step: undefined }
  }

  #discover(requester: Machine, index: number): DiscoveryResult {
    const entry = this.#machines[index]!.name
    const isWrong = !this.#faultsEnded && this.#random.chance(0.05)
    const machine = isWrong
      ? this.#random.pick([undefined, requester, this.#random.pick(this.#machines)])
      : this.#machines[index]
    if (machine?.process === undefined) return { entry, failure: 'no answer' }
    return { entry, address: machine.address, id: machine.process.id, nodeInfo: this.#nodeInfoOf(machine) }
  }

  #nodeInfoOf({ address, disk: { cluster, promise }, process }: Machine): NodeInfo {
    if (cluster === undefined) return process!.nodeInfo
    const members = cluster.members.map((each) => ({ ...each, isDead: !this.#isRunning(each.id) }))
    const hasMajority = this.#hasMajority(cluster)
    return { state: 'member', clusterId: cluster.id, address, epoch: 1, members, hasMajority, founding: promise }
  }

  #applyStep({ disk, name }: Machine, process: Process, step: StartStep): void {
    if (step.do === 'wait' || step.do === 'refuse') return
    if (step.do === 'join') {
      this.#join(disk, process, step)
      return
    }
    Object.assign(disk, { id: process.id, promise: step.founding })
    process.nodeInfo = { ...process.nodeInfo, promise: step.founding }
    this.#highestBallot = Math.max(this.#highestBallot, step.founding.ballot)
    if (step.do === 'promise') return
    const id = clusterIdOf(step.founding)
    const members = step.founding.founders.map((each, i) => ({ ...each, number: i + 1, state: 'up' as const }))
    const cluster = this.#clusters.get(id) ?? { id, founding: step.founding, members }
    assert.deepEqual(cluster.founding, step.founding, `${name} has another first topology`)
    this.#clusters.set(id, cluster)
    this.#enter(disk, cluster)
  }

  #join(disk: Disk, { id, nodeInfo }: Process, { clusterId, replaces }: StartStep & { do: 'join' }): void {
    const cluster = this.#clusters.get(clusterId)!
    if (!this.#hasMajority(cluster)) return
    const { members } = cluster
    const number = Math.max(...members.map((each) => each.number)) + 1
    const replaced = members.findIndex((each) => each.number === replaces)
    if (replaced >= 0) {
      const [former] = members.splice(replaced, 1)
      assert.ok(!this.#machines.some((each) => each.disk.id === former!.id), 'a member that has its disk was replaced')
      this.#replaced++
    }
    members.push({ ...nodeInfo.self, number, state: 'up' })
    disk.id = id
    this.#enter(disk, cluster)
  }

  #enter(disk: Disk, cluster: Cluster): void {
    disk.cluster = cluster
    const present = new Set(this.#machines.flatMap((each) => each.disk.cluster ?? []))
    assert.equal(present.size, 1, 'there are two clusters')
  }

  #readdress({ address, disk }: Machine, cluster: Cluster): void {
    const index = cluster.members.findIndex(({ id }) => id === disk.id)
    if (this.#hasMajority(cluster)) cluster.members[index] = { ...cluster.members[index]!, address }
  }

  #isRunning(id: NodeId): boolean {
    return this.#machines.some(({ disk, process }) => process?.id === id && disk.cluster !== undefined)
  }

  #hasMajority({ members }: Cluster): boolean {
    return 2 * members.filter(({ id }) => this.#isRunning(id)).length > members.length
  }

  #hex(): string {
    return [0, 1]
      .map(() =>
        this.#random
          .below(2 ** 32)
          .toString(16)
          .padStart(8, '0'),
      )
      .join('')
  }
}
