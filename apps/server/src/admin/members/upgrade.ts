import { highestProtocol, presentMembers, protocolOf, type Topology, waitingMends } from '@caskade/cluster/internal'
import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { UpgradeReport } from './member-schema.js'

/**
 * Attempts to ask a node for its highest protocol version. A request can be lost while the peer connection is still
 * being established.
 */
const requestAttempts = 3
const requestTimeoutMs = 1500
const raiseTimeoutMs = 10_000
const changeTimeoutMs = 10_000
const propagationTimeoutMs = 2000
const pollMs = 20

interface ProtocolRequest {
  readonly about: 'protocol'
  /** Tells the node to upgrade its on-disk format versions, so that older releases cannot open its data directory. */
  readonly raise?: boolean
}

interface ProtocolStatus {
  readonly highest: number
  /** The cluster protocol version in the node's current topology. */
  readonly uses?: number | undefined
  /**
   * Whether the node has upgraded its on-disk format versions. If that failed, `failure` is set instead. Both are
   * absent while the upgrade is running.
   */
  readonly isRaised?: boolean
  readonly failure?: string
}

/**
 * Reports and raises the cluster's protocol version, for `caskade upgrade`. `finish` has three steps, and each needs
 * every member:
 *
 * 1. All members confirm that they support the new protocol. If one does not, nothing changes.
 * 2. All members raise their storage formats, after which an older release refuses to start on their directories. A
 *    node that is downgraded after step 1 therefore either fails this step or does not start.
 * 3. The topology is changed to the new protocol, unless a node has joined since step 1.
 */
export class Upgrade {
  readonly #localMember: LocalMember | undefined
  #raised: Pick<ProtocolStatus, 'isRaised' | 'failure'> | undefined

  /** `localMember` is `undefined` if the node cannot be part of a cluster. */
  constructor(localMember: LocalMember | undefined) {
    this.#localMember = localMember
    localMember?.peers.handlers.set('protocol', (request: ProtocolRequest) => this.#handleRequest(request))
  }

  async status(): Promise<UpgradeReport> {
    const highest = highestProtocol
    if (this.#localMember?.isClustered !== true)
      return { summary: [standaloneUpgradeMessage], highest, done: true, nodes: [], waiting: [] }
    const nodes = await Promise.all(
      [...presentMembers(this.#topology).values()].map(async ({ number, address }) => {
        const supported = await this.#highestOf(number)
        return { node: number, peers: address, ...(supported !== undefined && { highest: supported }) }
      }),
    )
    const protocol = protocolOf(this.#topology)
    const waiting = waitingMends(protocol).map(({ text }) => text)
    const summary = upgradeMessages(protocol, highest, nodes)
    return { summary, protocol, highest, done: protocol >= highest, nodes, waiting }
  }

  async finish(): Promise<UpgradeReport> {
    const before = await this.status()
    if (before.done) return before
    const blockers = blockerMessages(before.nodes, highestProtocol)
    if (blockers.length > 0)
      throw new RequestError('CASKADE_UPGRADE_NEEDED', `nothing was changed. ${blockers.join(' ')}`)

    const ready = before.nodes.map(({ node }) => node)
    const failures = (await Promise.all(ready.map((node) => this.#raiseStoresOf(node)))).flat()
    if (failures.length > 0) throw unfinishedError('CASKADE_UPGRADE_NEEDED', failures.join('; '))

    const result = await this.#localMember!.node.change(
      { type: 'raiseProtocol', protocol: highestProtocol, ready },
      changeTimeoutMs,
    )
    if (result.status === 'error') {
      const { code, message } = result
      if (code === 'CASKADE_UNCERTAIN')
        throw unfinishedError(code, 'the other nodes did not confirm the new cluster protocol version in time')
      throw unfinishedError(code === 'CASKADE_UPGRADE_NEEDED' ? code : 'CASKADE_UNAVAILABLE', message)
    }
    // Wait briefly for all nodes to use the new protocol, so that they report the same status. A node that misses the
    // change learns it with its next message.
    await Promise.all(
      ready.map((node) => this.#poll(node, {}, propagationTimeoutMs, ({ uses }) => uses === highestProtocol)),
    )
    const summary = [
      `The cluster now uses protocol ${highestProtocol}. No node can be downgraded to an older release.`,
      ...(before.waiting.length > 0 ? ['From now on:'] : []),
      ...before.waiting.map((text) => `- ${text}`),
    ]
    return { ...before, summary, protocol: highestProtocol, done: true, waiting: [] }
  }

  get #topology(): Topology {
    const { topology } = this.#localMember!.node
    if (topology !== undefined) return topology
    throw new RequestError(
      'CASKADE_UNAVAILABLE',
      'this node is not a member yet: ask another one, or try again in a moment',
    )
  }

  /** Returns the highest protocol that a node supports, or `undefined` if the node does not respond. */
  async #highestOf(node: number): Promise<number | undefined> {
    const localMember = this.#localMember!
    if (node === localMember.node.member) return highestProtocol
    for (let tries = 0; tries < requestAttempts; tries++) {
      const request: ProtocolRequest = { about: 'protocol' }
      const status = await localMember.peers.callNode<ProtocolStatus>(node, request, requestTimeoutMs)
      if (status !== undefined) return status.highest
    }
    return undefined
  }

  /**
   * Tells a node to upgrade its on-disk format versions, and waits for the result. Returns a list with one error
   * message, or an empty list on success.
   */
  async #raiseStoresOf(node: number): Promise<string[]> {
    const status = await this.#poll(
      node,
      { raise: true },
      raiseTimeoutMs,
      (each) => each.isRaised ?? each.failure !== undefined,
    )
    if (status === undefined) return [`node ${node} has stopped answering, or was downgraded to an old release`]
    return status.failure === undefined ? [] : [`node ${node} cannot write to its disk (${status.failure})`]
  }

  /** Polls a node until its status satisfies `isAwaited`. Returns `undefined` on timeout. */
  async #poll(
    node: number,
    fields: Omit<ProtocolRequest, 'about'>,
    timeoutMs: number,
    isAwaited: (status: ProtocolStatus) => boolean,
  ): Promise<ProtocolStatus | undefined> {
    const localMember = this.#localMember!
    const request: ProtocolRequest = { about: 'protocol', ...fields }
    const { runtime } = this.#localMember!
    for (const untilMs = runtime.nowMs() + timeoutMs; runtime.nowMs() < untilMs; await runtime.sleep(pollMs)) {
      const isSelf = node === localMember.node.member
      const status = isSelf
        ? this.#handleRequest(request)
        : await localMember.peers.callNode<ProtocolStatus>(node, request, requestTimeoutMs)
      if (status !== undefined && isAwaited(status)) return status
    }
    return undefined
  }

  #handleRequest({ raise }: ProtocolRequest): ProtocolStatus {
    const { node } = this.#localMember!
    const status = { highest: highestProtocol, uses: node.topology && protocolOf(node.topology) }
    if (raise !== true) return status
    if (this.#raised === undefined) {
      this.#raised = {}
      node.formats.raise().then(
        () => (this.#raised = { isRaised: true }),
        (error: Error) => (this.#raised = { failure: error.message }),
      )
    }
    const raised = this.#raised
    // Report a failed format upgrade only once, so that the next request retries the upgrade.
    if (raised.failure !== undefined) this.#raised = undefined
    return { ...status, ...raised }
  }
}

const unfinishedError = (code: RequestError['code'], reason: string): RequestError =>
  new RequestError(
    code,
    `the upgrade is not finished: ${reason}. Some nodes can no longer be downgraded to the old release. ` +
      'Run all nodes with the new one, and repeat "caskade upgrade finish"',
  )

type Nodes = UpgradeReport['nodes']

const standaloneUpgradeMessage =
  'This node is standalone, so there is nothing to do: only a cluster has a protocol version.'

const named = (nodes: Nodes): string =>
  `${nodes.length === 1 ? 'Node' : 'Nodes'} ${nodes.map(({ node, peers }) => `${node} (${peers})`).join(', ')}`

/**
 * Names the nodes that block an upgrade to the protocol version `targetProtocol`, with advice. Returns an empty list if
 * none does.
 */
function blockerMessages(nodes: Nodes, targetProtocol: number): string[] {
  const old = nodes.filter(({ highest }) => highest !== undefined && highest < targetProtocol)
  const silent = nodes.filter(({ highest }) => highest === undefined)
  const messages: string[] = []
  if (old.length > 0)
    messages.push(
      `${named(old)} still ${old.length === 1 ? 'runs an old release: restart it' : 'run an old release: restart them'} with the new one.`,
    )
  if (silent.length > 0)
    messages.push(
      `${named(silent)} ` +
        `${silent.length === 1 ? 'does not answer: start it, or remove it' : 'do not answer: start them, or remove them'} ` +
        'with "caskade node remove".',
    )
  return messages
}

function upgradeMessages(protocol: number, highest: number, nodes: Nodes): string[] {
  if (protocol >= highest) return [`The cluster uses protocol ${protocol}. There is nothing to do.`]
  const blockers = blockerMessages(nodes, highest)
  const ready =
    `All nodes support protocol ${highest}: "caskade upgrade finish" makes them use it. ` +
    'After that no node can be downgraded.'
  return [`The cluster uses protocol ${protocol}.`, ...(blockers.length > 0 ? blockers : [ready])]
}
