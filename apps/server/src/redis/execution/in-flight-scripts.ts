import type { Asker, CommandOutcome } from '@caskade/cluster'
import { encodeLaneCommand, type LaneToken } from '../../keyspace/forwarded-command-format.js'
import type { Partitions } from '../../routing/partitions.js'
import { laneState } from '../../routing/reply-lanes.js'
import { severalPartitions } from '../../routing/request.js'

/*
 * docs/server/scripts.md#when-a-leader-dies
 *
 * Libraries for job queues take an error of a script for a failure of the job. So if the leader of a script dies, its node asks
 * the next one for the reply, and sends the script again if it has not run.
 */

interface InFlightScript {
  readonly asker: Asker
  readonly slot: number
  readonly partition: number
  readonly command: Uint8Array
  readonly deadlineMs: number
  token: LaneToken
  /** `asked`: the leader is asked what has become of it. `unavailable`: it has not run. `over`: its asker has the answer. */
  state: 'sent' | 'asked' | 'uncertain' | 'unavailable' | 'over'
  /** A later command of the pipeline may have run in its partition, so it must not be sent again. */
  isOvertaken: boolean
}

const noBytes = new Uint8Array()

/** The scripts that may write, of the commands that a connection has submitted together. */
export class InFlightScripts implements Asker {
  readonly client: number
  readonly #partitions: Partitions
  readonly #scripts: InFlightScript[] = []
  /** By partition, the answers that have not come. Scripts of one partition may be held back until those of another are over. */
  readonly #pendingCounts = new Map<number, number>()
  /** Partitions in which an answer has left a script open. */
  readonly #unsettled = new Set<number>()
  /** Partitions in which a script was uncertain, since the scripts were last sent. */
  readonly #interrupted = new Set<number>()

  constructor(client: number, partitions: Partitions) {
    this.client = client
    this.#partitions = partitions
  }

  /** As `Partitions.submit`. */
  submit(asker: Asker, slot: number, partition: number, command: Uint8Array): void {
    const partitions = this.#partitions
    const token = partitions.lanes.acquire(partition)
    const deadlineMs = this.#partitions.runtime.nowMs() + partitions.timeoutMs
    const script: InFlightScript = {
      asker,
      slot,
      partition,
      command,
      deadlineMs,
      token,
      state: 'sent',
      isOvertaken: false,
    }
    this.#pendingCounts.set(partition, (this.#pendingCounts.get(partition) ?? 0) + 1)
    partitions.submit(this, this.#scripts.push(script) - 1, partition, encodeLaneCommand(token, command), true)
  }

  /** Another command follows the scripts, at this site. */
  overtake(destination: number): void {
    for (const script of this.#scripts)
      script.isOvertaken ||= destination === severalPartitions || script.partition === destination
  }

  answered(index: number, outcome: CommandOutcome, reply: Uint8Array, version: number): void {
    const script = this.#scripts[index]!
    if (script.state === 'sent') {
      if (outcome === 'uncertain') this.#interrupted.add(script.partition)
      if (outcome === 'uncertain' || outcome === 'unavailable') script.state = outcome
      else this.#end(script, outcome, reply, version)
    } else if (outcome === 'uncertain') script.state = 'uncertain'
    else if (outcome !== 'ok' || reply[0] === laneState.unknown) this.#end(script, 'uncertain')
    else if (reply[0] === laneState.notRun) script.state = 'unavailable'
    else this.#end(script, 'ok', reply.subarray(1), version)
    const { partition } = script
    const pendingCount = this.#pendingCounts.get(partition)! - 1
    this.#pendingCounts.set(partition, pendingCount)
    if (script.state !== 'over') this.#unsettled.add(partition)
    if (pendingCount === 0 && this.#unsettled.has(partition)) queueMicrotask(() => this.#resume(partition))
  }

  /** First it asks about the uncertain scripts of the partition. Then it sends those again that have not run, in their order. */
  #resume(partition: number): void {
    if (this.#pendingCounts.get(partition)! > 0) return
    const scripts = this.#scripts.filter((script) => script.partition === partition)
    const nowMs = this.#partitions.runtime.nowMs()
    const hasTime = ({ deadlineMs }: InFlightScript) => deadlineMs > nowMs && !this.#partitions.isClosed
    for (const script of scripts) if (script.state === 'uncertain' && !hasTime(script)) this.#end(script, 'uncertain')
    let next = scripts.filter(({ state }) => state === 'uncertain')
    for (const script of next) script.state = 'asked'
    if (next.length === 0) {
      let maySend = this.#interrupted.delete(partition)
      for (const script of scripts.toReversed())
        if (script.state === 'over') maySend = false
        else if (script.isOvertaken || !maySend || !hasTime(script)) this.#end(script, 'unavailable')
      next = scripts.filter(({ state }) => state !== 'over')
      for (const script of next) {
        this.#partitions.lanes.release(script.partition, script.token)
        script.token = this.#partitions.lanes.acquire(script.partition)
        script.state = 'sent'
      }
    }
    this.#pendingCounts.set(partition, next.length)
    for (const script of next) {
      const { token, state, command, deadlineMs } = script
      const bytes = encodeLaneCommand(token, state === 'sent' ? command : noBytes)
      this.#partitions.node.submit(
        this,
        this.#scripts.indexOf(script),
        partition,
        bytes,
        true,
        Math.ceil(deadlineMs - nowMs),
      )
    }
  }

  #end(script: InFlightScript, outcome: CommandOutcome, reply: Uint8Array = noBytes, version = 0): void {
    script.state = 'over'
    this.#partitions.lanes.release(script.partition, script.token)
    script.asker.answered(script.slot, outcome, reply, version)
  }
}
