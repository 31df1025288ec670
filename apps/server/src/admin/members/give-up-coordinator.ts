import { isDeepStrictEqual } from 'node:util'
import {
  blockedPartitions,
  bucketLosses,
  type GiveUp,
  giveUpRefusal,
  type PartitionCopy,
  presentMembers,
  survivorsOf,
  type Topology,
  withMovesFinished,
} from '@caskade/cluster/internal'
import { type ClockSteps, slotCount, wallMsOf } from '@caskade/engine'
import { clockTimeOf } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import { nodeNames } from '../node-names.js'
import { giveUpSummary } from './give-up-summary.js'
import type { GiveUpReport } from './member-schema.js'

interface GiveUpRequest {
  readonly about: 'give-up'
  /** Ids of the lost nodes, which the recipient must reject permanently. */
  readonly refuse: readonly string[]
}

interface SurvivorStatus {
  readonly epoch: number
  /** The peers that the responding node considers alive. */
  readonly living: readonly number[]
  /**
   * Whether the responding node has durably recorded that it must reject the lost nodes listed in the request's
   * `refuse`.
   */
  readonly refuses: boolean
  readonly copies: readonly PartitionCopy[]
}

const stepTimeoutMs = 8000
const retryMs = 100

/**
 * Forces a reconfiguration without permanently lost nodes, even if they were a majority. This can lose acknowledged
 * writes, so only an operator starts it, through `POST /api/v1/cluster/give-up`.
 *
 * The node that receives the HTTP request coordinates. On every surviving node, this class also handles the
 * coordinator's requests. Before the topology changes, each surviving node must durably record that it rejects the lost
 * nodes. See docs/internals/cluster/topology.md for the steps.
 */
export class GiveUpCoordinator {
  readonly #localMember: LocalMember
  readonly #onGivenUp: (report: GiveUpReport) => void

  constructor(localMember: LocalMember, onGivenUp: (report: GiveUpReport) => void) {
    this.#localMember = localMember
    this.#onGivenUp = onGivenUp
    localMember.peers.handlers.set('give-up', (request: GiveUpRequest) => this.#handleRequest(request))
  }

  /**
   * Forcibly removes the `lost` nodes from the cluster. If `acceptsLoss` is false, changes nothing and only reports
   * which data would be lost.
   */
  async run(lost: readonly number[], acceptsLoss: boolean): Promise<GiveUpReport> {
    const { node } = this.#localMember
    // A node that has rejoined with an empty disk has kept its id, so that id must not be rejected. Its earlier
    // incarnation is rejected already.
    const isRejoined = (id: string) => !lost.includes(presentMembers(node.topology!).get(id)?.number ?? lost[0]!)
    const ids = lost.map((number) => this.#idOf(number)).filter((id) => !isRejoined(id))
    const planned = await this.#pollSurvivors(lost)
    const refusal = giveUpRefusal(node.topology!, lost)
    if (refusal !== undefined) throw new RequestError('CASKADE_BAD_REQUEST', refusal)
    if (!acceptsLoss) return reportOf(node.topology!, planned, false, node.records.clock.steps)

    const change = await this.#pollSurvivors(lost, ids)
    const topology = node.topology!
    const report = reportOf(topology, change, true, node.records.clock.steps)
    // Log the data loss report before the topology change. If the response to that change is lost, the report could not
    // be reconstructed afterwards.
    this.#onGivenUp(report)
    const result = await node.change(change, stepTimeoutMs)
    if (result.status !== 'ok') throw unfinishedError('the other nodes did not confirm the new membership in time')
    if (result.epoch <= topology.epoch + 1) return report
    // Another change came first, and may have finished moves to the lost nodes.
    const corrected = reportOf(withMovesFinished(topology), change, true, node.records.clock.steps)
    if (!isDeepStrictEqual(corrected, report)) this.#onGivenUp(corrected)
    return corrected
  }

  #idOf(number: number): string {
    const { topology, strong } = this.#localMember.node
    const member = topology?.members.find((each) => each.number === number && each.state !== 'removed')
    if (member === undefined || strong === undefined)
      throw new RequestError('CASKADE_BAD_REQUEST', `there is no node ${number}: "caskade status" lists the nodes`)
    if (number === strong.self) throw notLostError([number])
    return member.id
  }

  /**
   * Polls all surviving nodes until each has recorded that it rejects the node `ids`, if given, and this node has the
   * newest topology that any of them has. Returns the topology change to make.
   */
  async #pollSurvivors(lost: readonly number[], ids?: readonly string[]): Promise<GiveUp> {
    const { node } = this.#localMember
    const [isFirst, refuse] = [ids === undefined, ids ?? []]
    const deadlineMs = this.#localMember.runtime.nowMs() + stepTimeoutMs
    for (;;) {
      const survivors = survivorsOf(node.topology!, lost)
      const responses = await Promise.all(
        survivors.map((member) => this.#callNode(member, { about: 'give-up', refuse })),
      )
      const living = lost.filter((member) => responses.some((response) => response?.living.includes(member)))
      if (isFirst && living.length > 0) throw notLostError(living)
      const silent = survivors.filter((_, i) => responses[i] === undefined)
      if (isFirst && silent.length > 0) throw noResponseError(silent)
      const pending = survivorsOf(node.topology!, lost).filter((member) => {
        const response = responses[survivors.indexOf(member)]
        return response?.refuses !== true || response.epoch > node.topology!.epoch
      })
      if (pending.length === 0)
        return { type: 'giveUp', members: lost, copies: responses.flatMap((each) => each?.copies ?? []) }
      if (this.#localMember.runtime.nowMs() > deadlineMs)
        throw unfinishedError(`check the disk and the log of ${nodeNames(pending)}`)
      await this.#localMember.runtime.sleep(retryMs)
    }
  }

  async #callNode(member: number, request: GiveUpRequest): Promise<SurvivorStatus | undefined> {
    const localMember = this.#localMember
    return member === localMember.node.strong?.self
      ? this.#handleRequest(request)
      : localMember.peers.callNode(member, request, stepTimeoutMs)
  }

  #handleRequest({ refuse }: GiveUpRequest): SurvivorStatus {
    const { topology, strong, givenUp } = this.#localMember.node
    const refuses = refuse.length === 0 || givenUp!.add(refuse)
    return { epoch: topology!.epoch, living: strong!.livingOthers, refuses, copies: strong!.ownCopies }
  }
}

const notLostError = (nodes: readonly number[]) =>
  new RequestError(
    'CASKADE_BAD_REQUEST',
    `give-up works only for dead nodes, but the cluster considers ${nodeNames(nodes)} alive. Nothing was changed`,
  )

const noResponseError = (nodes: readonly number[]) =>
  new RequestError(
    'CASKADE_UNAVAILABLE',
    `no answer from ${nodeNames(nodes)}: start each node that does not answer, or add it to the give-up ` +
      'command. Nothing was changed',
  )

const unfinishedError = (reason: string) =>
  new RequestError('CASKADE_UNCERTAIN', `give-up may not have finished: ${reason}. Run it again`)

function reportOf(topology: Topology, change: GiveUp, done: boolean, steps: ClockSteps): GiveUpReport {
  const slots = slotCount / topology.partitions
  const affected = blockedPartitions(topology, change).map(({ partition, best }) => ({
    partition,
    firstSlot: partition * slots,
    lastSlot: (partition + 1) * slots - 1,
    ...(best !== undefined && { node: best.member }),
    ...(best !== undefined &&
      best.time > 0 &&
      !best.damaged && { completeUntil: clockTimeOf(steps, wallMsOf(best.time)) }),
  }))
  const buckets = bucketLosses(topology, change.members).map(({ name, ...loss }) => ({ prefix: name, ...loss }))
  const report = {
    nodes: [...change.members],
    done,
    partitions: topology.partitions,
    affected,
    ...(buckets.length > 0 && { buckets }),
  }
  return { summary: giveUpSummary(report), ...report }
}
