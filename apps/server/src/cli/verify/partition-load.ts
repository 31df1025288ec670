import { createHistogram } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { partitionOfSlot } from '@caskade/cluster'
import { slotOfKey } from '@caskade/engine'
import type { SendCommands, SentCommand } from './key-commands.js'
import { type Check, type Load, type LoadContext, recoveryMsMax, succeedsWithin, type TargetNode } from './load.js'
import { ObservedKeys } from './observed-keys.js'

/** Failure counts and latencies of the requests that are sent at a fixed rate. */
export interface Availability {
  readonly requests: number
  /**
   * Number of requests that got no result when first sent. `failedTwice` counts those that also got none when retried
   * through another node.
   */
  readonly failedOnce: number
  readonly failedTwice: number
  /** Latency until a pipeline's last response, including any retry. */
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
}

interface PartitionCommand extends SentCommand {
  readonly partition: number
}

/** Called for each acknowledged write that was sent after the listener was added, with the node that it was sent to. */
type WriteListener = (written: PartitionCommand, node: number | undefined) => void

const newTally = () => ({ requests: 0, failedOnce: 0, failedTwice: 0, latenciesUs: createHistogram() })

/** Number of pipelines that it takes to write once to every partition. */
const pipelinesPerPass = 20
/** Delay before the retry, as in ioredis. An immediate retry could hit the same failure. */
const retryMs = 50

/**
 * A workload that repeatedly increments one counter per partition. Each result shows whether all earlier writes have
 * survived. The load is open-loop: requests do not wait for earlier ones, so a slow cluster gets as many as a fast one.
 */
export class PartitionLoad implements Load {
  readonly observed: ObservedKeys
  /** The counter keys, indexed by partition. */
  readonly keys: readonly string[]
  readonly longestWithoutWriteMs: number[]
  readonly #writtenAtMs: number[]
  /**
   * Name of the current test phase, by which `availability` groups its statistics. A request counts towards the phase
   * in which it began.
   */
  phase = 'all'
  readonly #tallies = new Map<string, ReturnType<typeof newTally>>()
  readonly #context: LoadContext
  readonly #increments: readonly PartitionCommand[]
  readonly #timer: NodeJS.Timeout
  readonly #inFlight = new Set<Promise<void>>()
  readonly #listeners = new Set<WriteListener>()
  #next = 0

  /** Each partition gets one write every `passMs`. */
  constructor(context: LoadContext, send: SendCommands, passMs: number) {
    this.#context = context
    this.observed = new ObservedKeys(send)
    this.keys = keyOfEachPartition(context)
    this.#increments = this.keys.map((key, partition) => ({ key, partition, command: { kind: 'increment', by: 1 } }))
    this.longestWithoutWriteMs = this.keys.map(() => 0)
    this.#writtenAtMs = this.keys.map(() => performance.now())
    this.#timer = setInterval(() => this.#track(this.#sendNext()), passMs / pipelinesPerPass)
  }

  /** Availability statistics for each phase. */
  get availability(): Record<string, Availability> {
    const phases = [...this.#tallies].map(([phase, { latenciesUs, ...counts }]) => {
      const ms = (percent: number) => Math.round(latenciesUs.percentile(percent) / 100) / 10
      return [phase, { ...counts, p50Ms: ms(50), p99Ms: ms(99), maxMs: ms(100) }]
    })
    return Object.fromEntries(phases)
  }

  /**
   * Writes to all partitions through the given nodes. Returns the milliseconds until every partition had acknowledged a
   * write, or until the timeout. Acknowledgements of the workload's periodic writes through those nodes count too.
   * Otherwise a busy node, which is slow to run this method's long pipeline, would make working partitions seem
   * unavailable.
   */
  async untilWritable(nodes: readonly TargetNode[]): Promise<number> {
    const beganAt = performance.now()
    const left = new Set(this.#increments)
    const write = async (): Promise<boolean> => {
      if (left.size > 0) await this.#send([...left], nodes)
      return left.size === 0
    }
    await new Promise<unknown>((resolve, reject) => {
      const listener: WriteListener = (written, node) => {
        if (nodes.some(({ number }) => number === node)) left.delete(written)
        if (left.size === 0) resolve(true)
      }
      this.#listeners.add(listener)
      const probe = succeedsWithin(recoveryMsMax, write, 10).finally(() => this.#listeners.delete(listener))
      this.#track(probe.then(resolve, reject))
    })
    return Math.round(performance.now() - beganAt)
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer)
    const stoppedAtMs = performance.now()
    await Promise.all(this.#inFlight)
    for (const partition of this.keys.keys()) this.#endWait(partition, stoppedAtMs)
  }

  async check(): Promise<Check> {
    // Wait again, because `untilWritable` may have sent requests after `stop`.
    await Promise.all(this.#inFlight)
    const promise =
      'In each partition, no acknowledged write is lost, repeated or out of order, and no refused one is applied'
    return { promise, ...(await this.observed.check(this.#context.target.nodes())) }
  }

  #track(request: Promise<void>): void {
    const tracked = request.then(() => void this.#inFlight.delete(tracked))
    this.#inFlight.add(tracked)
  }

  async #sendNext(): Promise<void> {
    const { target, random } = this.#context
    const tally = this.#tallies.getOrInsertComputed(this.phase, newTally)
    const { length } = this.keys
    const writes = Array.from(
      { length: Math.ceil(length / pipelinesPerPass) },
      () => this.#increments[this.#next++ % length]!,
    )
    const commands = [{ ...random.pick(this.#increments), command: { kind: 'get' } } as const, ...writes]
    const beganAt = performance.now()
    let sent = await this.#send(commands, target.nodes())
    tally.requests += commands.length
    tally.failedOnce += sent.failed.length
    if (sent.failed.length > 0) {
      await delay(retryMs)
      const others = target.nodes().filter(({ number }) => number !== sent.node)
      sent = await this.#send(sent.failed, others.length > 0 ? others : target.nodes())
      tally.failedTwice += sent.failed.length
    }
    tally.latenciesUs.record(Math.ceil((sent.answeredAt - beganAt) * 1000))
  }

  async #send(commands: readonly PartitionCommand[], nodes: readonly TargetNode[]) {
    const listeners = [...this.#listeners]
    const sent = await this.observed.send(commands, nodes)
    const failed = new Set(sent.failed)
    for (const each of commands) {
      if (each.command.kind === 'get' || failed.has(each)) continue
      this.#endWait(each.partition, sent.answeredAt)
      for (const listener of listeners) listener(each, sent.node)
    }
    return sent
  }

  #endWait(partition: number, atMs: number): void {
    const waitedMs = Math.round(atMs - this.#writtenAtMs[partition]!)
    this.longestWithoutWriteMs[partition] = Math.max(this.longestWithoutWriteMs[partition]!, waitedMs)
    this.#writtenAtMs[partition] = atMs
  }
}

function keyOfEachPartition({ prefix, target: { partitions } }: LoadContext): string[] {
  const keys: string[] = []
  for (let i = 0, found = 0; found < partitions; i++) {
    const key = Buffer.from(`${prefix}${i}`)
    const partition = partitionOfSlot(slotOfKey(key, 0, key.length), partitions)
    if (keys[partition] !== undefined) continue
    keys[partition] = key.toString()
    found++
  }
  return keys
}
