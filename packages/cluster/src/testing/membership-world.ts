import { SeededRandom } from '@caskade/engine/testing'
import { Membership } from '../membership/membership.js'
import { defaultMembershipConfig, type MembershipConfig } from '../membership/membership-config.js'
import type { NodeId } from '../port/identity.js'
import { deliver } from './deliver.js'

const idOf = (node: number): NodeId => node.toString(16).padStart(16, '0')

interface Process {
  membership: Membership
  paused: { from: NodeId; type: number; body: Uint8Array }[] | undefined
  supplanted: boolean
}

/**
 * Simulates only the gossip membership (`Membership`) of several nodes. Time advances in steps of 5 ms, and all
 * randomness comes from one seed.
 */
export class MembershipWorld {
  nowMs = 1000
  messages = 0
  /** False positives of the failure detector: running processes that were declared dead. */
  readonly falseDeaths: string[] = []
  /** Probability that a message is lost. */
  loss = 0
  link: (from: number, to: number) => boolean = () => true
  readonly #processes: (Process | undefined)[] = []
  readonly #boots: number[] = []
  #wire: { atMs: number; from: number; to: number; type: number; body: Uint8Array }[] = []
  readonly #random: SeededRandom
  readonly #config: MembershipConfig

  constructor(seed: number, nodes: number, config: Partial<MembershipConfig> = {}) {
    this.#random = new SeededRandom(seed)
    this.#config = { ...defaultMembershipConfig, ...config }
    for (let node = 0; node < nodes; node++) this.start(node, 1)
    for (let node = 0; node < nodes; node++)
      this.meet(
        node,
        Array.from({ length: nodes }, (_, i) => i),
      )
  }

  membership(node: number): Membership {
    return this.#processes[node]!.membership
  }

  isSupplanted(node: number): boolean {
    return this.#processes[node]!.supplanted
  }

  /** Starts a process for this node. `boot` is the restart counter stored on the node's disk. */
  start(node: number, boot = this.#boots[node]! + 1): void {
    this.#boots[node] = boot
    const process: Process = { membership: undefined as unknown as Membership, paused: undefined, supplanted: false }
    process.membership = new Membership(
      {
        self: { id: idOf(node), incarnation: 1, boot, run: Math.floor(this.random() * 2 ** 32), address: `a${node}` },
        config: this.#config,
        random: () => this.random(),
        sink: {
          send: (to, type, body) => this.#post(node, Number.parseInt(to, 16), type, body),
          changed: (id, verdict) => {
            if (verdict === 'dead' && this.#isRunning(id)) this.falseDeaths.push(`${id} by ${node} at ${this.nowMs}`)
          },
          supplanted: () => {
            process.supplanted = true
          },
        },
      },
      this.#now(),
    )
    this.#processes[node] = process
  }

  meet(node: number, others: readonly number[]): void {
    const members = others.map((other) => ({ id: idOf(other), incarnation: 1, address: `a${other}` }))
    this.membership(node).syncMembers(members, this.#now())
  }

  crash(node: number): void {
    this.#processes[node] = undefined
  }

  pause(node: number): void {
    this.#processes[node]!.paused = []
  }

  resume(node: number): void {
    const { membership, paused } = this.#processes[node]!
    this.#processes[node]!.paused = undefined
    for (const { from, type, body } of paused!)
      deliver(body, (bytes) => membership.receive(from, type, bytes, this.#now()))
  }

  run(ms: number, done: () => boolean = () => false): void {
    for (const end = this.nowMs + ms; this.nowMs < end && !done(); this.nowMs += 5) {
      const due = this.#wire.filter(({ atMs }) => atMs <= this.nowMs)
      this.#wire = this.#wire.filter(({ atMs }) => atMs > this.nowMs)
      for (const { from, to, type, body } of due) {
        const process = this.#processes[to]
        if (process?.paused !== undefined) process.paused.push({ from: idOf(from), type, body })
        else deliver(body, (bytes) => process?.membership.receive(idOf(from), type, bytes, this.#now()))
      }
      for (const process of this.#processes)
        if (process !== undefined && process.paused === undefined && process.membership.wakeAtMs <= this.nowMs)
          process.membership.onTimer(this.#now())
    }
  }

  /** Returns the liveness states in which the other running nodes see the node `of`. */
  verdicts(of: number): Set<string> {
    const others = this.#processes.filter((process, node) => process !== undefined && node !== of)
    return new Set(others.map((process) => process!.membership.of(idOf(of))))
  }

  random(): number {
    return this.#random.next()
  }

  #isRunning(id: NodeId): boolean {
    const process = this.#processes[Number.parseInt(id, 16)]
    return process !== undefined && process.paused === undefined
  }

  #post(from: number, to: number, type: number, body: Uint8Array): void {
    this.messages++
    if (this.#processes[from]?.paused !== undefined || !this.link(from, to) || this.random() < this.loss) return
    this.#wire.push({ atMs: this.nowMs + 1 + this.random() * 20, from, to, type, body })
  }

  #now() {
    return { monotonicMs: this.nowMs, wallMs: this.nowMs }
  }
}
