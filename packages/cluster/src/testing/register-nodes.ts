import { randomBytes } from 'node:crypto'
import { Acceptor } from '../coordination/acceptor.js'
import { createTopology } from '../coordination/create-topology.js'
import type { EtcdKey, KeyCallback } from '../coordination/etcd-key.js'
import { EtcdRegister } from '../coordination/etcd-register.js'
import { defaultProposerConfig, Proposer } from '../coordination/proposer.js'
import type { Register, RegisterReply } from '../coordination/register.js'
import type { SendCold } from '../port/cold-messages.js'
import type { Topology } from '../port/topology.js'
import { EtcdClient } from '../runtime/etcd/etcd-client.js'
import { deliver } from './deliver.js'
import { ModelReplicaStore } from './model-replica-store.js'

export interface Outcome {
  readonly status: 'done' | 'conflict' | 'failed' | 'uncertain'
  readonly topology?: Topology
}

const nodes = [0, 1, 2].map((i) => ({ id: String(i).padStart(16, '0'), host: `${i}`, zone: '', address: '' }))
const randomId = () => randomBytes(8).toString('hex')
/**
 * A clock that runs five times as fast as real time, which shortens the waits in the consensus registers under test.
 */
const now = () => ({ monotonicMs: 5 * performance.now(), wallMs: 0 })

/** Returns a unique topology for the next epoch. */
export const after = (topology: Topology): Topology => ({
  ...topology,
  epoch: topology.epoch + 1,
  recentChanges: [randomId()],
})

/**
 * A test fixture with the consensus registers of nodes 0, 1 and 2, backed by voters or by etcd. The nodes do not notify
 * each other of chosen topologies.
 */
export class RegisterNodes implements Disposable {
  readonly clusterId = randomId()
  readonly registers: Register[] = []
  first = createTopology({ nodes, partitions: 1 })
  /** Nodes whose requests are all dropped. */
  readonly cutOff = new Set<number>()
  /** Nodes to cut off after their next write has been applied, but before the response arrives. */
  readonly cutAfterWrite = new Set<number>()
  readonly #clients: EtcdClient[] = []
  readonly #timer = setInterval(() => {
    for (const register of this.registers) if (register.wakeAtMs <= now().monotonicMs) register.onTimer(now())
  }, 1)

  withVoters(): this {
    const acceptors = nodes.map((_, i) => new Acceptor(new ModelReplicaStore(), i + 1))
    for (const node of nodes.keys()) {
      const send = (deliver: () => void) => void setTimeout(() => this.cutOff.has(node) || deliver(), 3 * Math.random())
      const proposer: Proposer = new Proposer(
        { member: node + 1, boot: 1 },
        this.first,
        defaultProposerConfig,
        Math.random,
        {
          prepare: ({ number: voter }, ballot) =>
            send(() => proposer.onPromise(acceptors[voter - 1]!.prepare({ voter, ballot }), now())),
          accept: ({ number: voter }, ballot, value) => {
            const answer = acceptors[voter - 1]!.accept({ voter, ballot, value })
            this.#wrote(node)
            send(() => proposer.onAccepted(answer, now()))
          },
          chosen: () => {},
        },
      )
      this.registers.push(proposer)
    }
    return this
  }

  async withEtcd(url: string): Promise<this> {
    this.#clients.push(...nodes.map(() => new EtcdClient({ endpoints: [url], prefix: '/test' })))
    this.first = { ...this.first, etcd: (await this.#clients[0]!.read(this.clusterId)).name }
    for (const [node, { id: self }] of nodes.entries()) {
      const send: SendCold = (to, type, body) => {
        setImmediate(() =>
          deliver(body, (bytes) => (this.registers[Number(to)] as EtcdRegister).receive(self, type, bytes)),
        )
        return true
      }
      const deps = { self, key: this.#keyOf(node), send, random: Math.random, event: () => {}, chosen: () => {} }
      this.registers.push(new EtcdRegister(this.first, deps))
    }
    await Promise.all(nodes.map((_, node) => this.read(node)))
    return this
  }

  #keyOf(node: number): EtcdKey {
    const key = this.#clients[node]!.keyOf(this.clusterId, (input) => input(now()))
    const unlessCut = (reply: KeyCallback, go: () => void) =>
      this.cutOff.has(node) ? void setImmediate(() => reply({ failure: 'cut off' }, now())) : go()
    return {
      name: key.name,
      read: (reply) => unlessCut(reply, () => key.read((...answer) => unlessCut(reply, () => reply(...answer)))),
      swap: (expected, next, reply) =>
        unlessCut(reply, () =>
          key.swap(expected, next, (...answer) => {
            this.#wrote(node)
            unlessCut(reply, () => reply(...answer))
          }),
        ),
    }
  }

  #wrote(node: number): void {
    if (this.cutAfterWrite.delete(node)) this.cutOff.add(node)
  }

  read(node: number, timeoutMs = 300_000): Promise<Outcome> {
    return outcomeOf((reply) => this.registers[node]!.read(now().monotonicMs + timeoutMs, reply, now()))
  }

  set(node: number, value: Topology, timeoutMs = 300_000): Promise<Outcome> {
    return outcomeOf((reply) => this.registers[node]!.compareAndSet(value, now().monotonicMs + timeoutMs, reply, now()))
  }

  /** Makes the node's pending calls time out. */
  timeOut(node: number): void {
    this.registers[node]!.onTimer({ ...now(), monotonicMs: now().monotonicMs + 300_000 })
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer)
    for (const client of this.#clients) void client.close()
  }
}

const outcomeOf = (call: (reply: RegisterReply) => void): Promise<Outcome> =>
  new Promise((resolve) =>
    call({
      done: (topology) => resolve({ status: 'done', topology }),
      conflict: (topology) => resolve({ status: 'conflict', topology }),
      failed: (uncertain) => resolve({ status: uncertain ? 'uncertain' : 'failed' }),
    }),
  )
