import { MemoryStore, type Store } from '@caskade/engine'
import type { Cancel } from '@caskade/engine/internal'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { argumentsOf } from '../keyspace/command-arguments.js'
import { findCommand, type QueuedCommand } from '../redis/command.js'
import { CommandTable } from '../redis/commands/command-table.js'
import { defaultLimits, type RespLimits } from '../redis/resp-limits.js'
import type { TrackingHint, TrackingRequest, TrackingResponse } from '../redis/tracking/tracking-format.js'
import type { LocalMember } from '../routing/member/local-member.js'
import type { Router } from '../routing/router.js'
import type { LeaderExecutor } from '../routing/strong/leader-executor.js'

export const commands: CommandTable = new CommandTable()

/** Parses a command whose words are separated by spaces, unless they are listed. */
export function queued(words: string | readonly string[], database = 0): QueuedCommand {
  const args = argumentsOf(typeof words === 'string' ? words.split(' ') : words)
  return { command: findCommand({ commands }, args)!, args, database }
}

export const numberedKeys = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

class TimerCountingRuntime extends SimulatedRuntime {
  readonly timers = new Set<object>()

  override after(ms: number, task: () => void): Cancel {
    const cancel = super.after(ms, () => {
      this.timers.delete(cancel)
      task()
    })
    this.timers.add(cancel)
    return () => {
      this.timers.delete(cancel)
      cancel()
    }
  }
}

interface Call {
  readonly member: number
  readonly request: TrackingRequest | TrackingHint
  readonly timeoutMs: number | undefined
  end(response: TrackingResponse | undefined): void
}

/**
 * Member 1 as client tracking sees it, with a real store, in simulated time. The test plays the other members. Keys that
 * begin with `a` are in partition 0, and all others in partition 1. Those that begin with `m` are multi-master.
 */
export class TrackingRig {
  readonly #runtime = new TimerCountingRuntime()
  readonly runtime: SimulatedRuntime = this.#runtime
  readonly store: Store = new MemoryStore({ clock: this.runtime.wallMs })
  readonly limits: RespLimits = { ...defaultLimits }
  isClustered = true
  /** The leader of each partition in the topology. */
  readonly leaders: number[] = [2, 3]
  /** For each partition, the term since which this member leads it, or 0. */
  readonly terms: number[] = [5, 5]
  readonly leases: boolean[] = [true, true]
  /** The calls of other members that have not ended. */
  readonly calls: Call[] = []
  readonly localMember: LocalMember = this.#member()
  readonly leader: Pick<LeaderExecutor, 'onExecuted'> = { onExecuted: undefined }
  readonly bucketSettings = { storeChangeCount: 0 }
  readonly router: Router
  readonly #sent: string[] = []

  constructor({ isStandalone = false } = {}) {
    const { store, runtime, localMember, leader, bucketSettings } = this
    const cluster = isStandalone ? {} : { localMember, clusterParts: { localMember, leader, bucketSettings } }
    this.router = { store, runtime, ...cluster } as unknown as Router
  }

  #member(): LocalMember {
    const rig = this
    const callMember = (member: number, request: Call['request'], timeoutMs?: number) =>
      new Promise((end) => {
        this.#sent.push(describeRequest(member, request))
        this.calls.push({ member, request: structuredClone(request), timeoutMs, end })
      })
    return {
      runtime: this.runtime,
      get isClustered() {
        return rig.isClustered
      },
      node: {
        member: 1,
        get topology() {
          return { rows: rig.leaders.map((leader) => [{ leader }]) }
        },
        strong: { leadsSince: (at: number) => this.terms[at], hasLease: (at: number) => this.leases[at] },
      },
      partitionOf: (key: Uint8Array, start: number) => Number(key[start] !== 0x61),
      buckets: { multiMasterOf: (key: Uint8Array) => (key[0] === 0x6d ? {} : undefined) },
      timeouts: { requestTimeoutMs: 2000, timeoutMsMin: 100 },
      peers: { handlers: new Map(), callMember },
    } as unknown as LocalMember
  }

  get timerCount(): number {
    return this.#runtime.timers.size
  }

  put(key: string, ttlMs = 0): void {
    const bytes = Buffer.from(key, 'latin1')
    this.store.putSync(bytes, Buffer.from('value'), { expiresAt: ttlMs && this.runtime.wallMs() + ttlMs })
    bytes.fill(0)
  }

  /** Runs the callbacks of the next event loop turn. */
  turn(): Promise<void> {
    return this.runtime.advance(0)
  }

  /** Describes the requests since the last call, as in `to 2 #0: -forgotten +watched`. */
  async sent(): Promise<string[]> {
    await Promise.resolve()
    return this.#sent.splice(0)
  }

  /** Ends the oldest call of `member` with these changed keys. No later event loop turn runs. */
  respond(member: number, changed: readonly (string | [string, number])[] = [], hasMore = false): Promise<void> {
    return this.#end(member, { changed: changed.map((each) => (typeof each === 'string' ? [each, 0] : each)), hasMore })
  }

  /** Ends the oldest call of `member` without a response. */
  timeOut(member: number): Promise<void> {
    return this.#end(member, undefined)
  }

  async #end(member: number, response: TrackingResponse | undefined): Promise<void> {
    await Promise.resolve()
    const index = this.calls.findIndex((call) => call.member === member)
    if (index < 0) throw new Error(`member ${member} has not been called`)
    this.calls.splice(index, 1)[0]!.end(response)
    await new Promise(setImmediate)
  }
}

function describeRequest(member: number, request: Call['request']): string {
  if (request.about === 'tracking-hint') return `to ${member}: hint of ${request.leader}`
  const listed = (sign: string, keys: readonly string[]) =>
    keys.length > 5 ? [`${sign}${keys.length} keys`] : keys.map((key) => sign + key.slice(0, 8))
  return [`to ${member} #${request.sequence}:`, ...listed('-', request.forget), ...listed('+', request.watch)].join(' ')
}
