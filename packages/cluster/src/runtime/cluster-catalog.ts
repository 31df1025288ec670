import { CaskadeError, type Catalog, newCatalog } from '@caskade/engine'
import { type CatalogEdit, until } from '@caskade/engine/internal'
import type { MemberNumber } from '../port/identity.js'
import type { NodeRequests } from './node-requests.js'

const revisionRequest = Buffer.from('{"about":"catalog-revision"}')
const requestTimeoutMs = 1000
const changeTimeoutMs = 5000
/** Maximum time to wait for the local topology to reach the catalog (metadata) revision that a peer has reported. */
const catchUpMs = 2000
/** Maximum time to wait until the live nodes confirm that they have a change to the catalog (cluster-wide metadata). */
const propagationTimeoutMs = 15_000
const everyMs = 10

export const unavailable = (reason: string): CaskadeError => new CaskadeError('CASKADE_UNAVAILABLE', reason)

/**
 * One member's access to the cluster's catalog: metadata such as index definitions and history settings, which is
 * stored in the topology. `ClusterHistory` owns it, and the server's `DatabaseEnv` delegates to it.
 *
 * Changes are compare-and-set operations on the catalog revision, and are retried after a conflict. See `DatabaseEnv`
 * for the guarantees of `change`, `spread` and `catchUp`.
 */
export class ClusterCatalog {
  readonly #node: NodeRequests

  constructor(node: NodeRequests) {
    this.#node = node
  }

  get value(): Catalog | undefined {
    return this.#node.topology?.catalog?.value
  }

  get revision(): number {
    return this.#node.topology?.catalog?.revision ?? 0
  }

  /** Applies `edit` to the catalog. Resolves once this node has the changed catalog. */
  async change(edit: CatalogEdit): Promise<void> {
    const node = this.#node
    const { runtime } = node
    for (const deadlineMs = runtime.nowMs() + 2 * changeTimeoutMs; runtime.nowMs() < deadlineMs && !node.isClosed;) {
      const { revision, value: before = newCatalog(runtime) } = this
      const value = edit(before)
      if (revision > 0 && JSON.stringify(value) === JSON.stringify(before)) return
      const result = await node.change({ type: 'setCatalog', revision, value }, changeTimeoutMs)
      if (result.status === 'ok') return this.#awaitConfirmation(() => node.topology!.epoch >= result.epoch)
      const { code, message } = result
      if (code === 'CASKADE_UPGRADE_NEEDED' || code === 'CASKADE_UNCERTAIN') throw new CaskadeError(code, message)
      if (code !== 'CASKADE_MOVE_CONFLICT')
        throw code === 'CASKADE_TOO_MANY' ? new RangeError(message) : unavailable(message)
      await runtime.sleep(20 * runtime.random())
    }
    throw unavailable('the change of the database settings timed out: try again')
  }

  async spread(): Promise<void> {
    const { revision } = this
    if (revision === 0) return
    const confirmed = new Set<MemberNumber>()
    const missing = () => this.#livePeers.filter((member) => !confirmed.has(member))
    const confirm = async (member: MemberNumber) => {
      if (((await this.#revisionAt(member)) ?? 0) >= revision) confirmed.add(member)
    }
    await this.#awaitConfirmation(async () => {
      await Promise.all(missing().map(confirm))
      return missing().length === 0
    })
  }

  async catchUp(): Promise<void> {
    const node = this.#node
    const peers = this.#livePeers
    const responses = await Promise.all(peers.map((member) => this.#revisionAt(member)))
    const others = responses.filter((revision) => revision !== undefined)
    const hasNewest = await this.#until(catchUpMs, () => this.revision >= Math.max(0, ...others))
    const { topology } = node
    const members = topology?.members.filter(({ state }) => state !== 'removed' && state !== 'out') ?? []
    const responders = members.filter(
      ({ number }) => number === node.member || responses[peers.indexOf(number)] !== undefined,
    )
    if (!hasNewest || 2 * responders.length <= members.length)
      throw unavailable(
        'this node cannot confirm with the cluster which indexes exist and whether history is on: try again',
      )
  }

  /** Answers a peer's request for the catalog revision. Returns `undefined` for any other request. */
  handleRequest(request: Uint8Array): Uint8Array | undefined {
    return revisionRequest.equals(request) ? Buffer.from(String(this.revision)) : undefined
  }

  get #livePeers(): MemberNumber[] {
    return this.#node.strong?.livingOthers ?? []
  }

  async #revisionAt(member: MemberNumber): Promise<number | undefined> {
    const response = await this.#node.ask(member, revisionRequest, requestTimeoutMs)
    return response?.length ? Number(Buffer.from(response).toString()) : undefined
  }

  async #awaitConfirmation(holds: () => boolean | Promise<boolean>): Promise<void> {
    if (await this.#until(propagationTimeoutMs, holds)) return
    throw new CaskadeError(
      'CASKADE_UNCERTAIN',
      'the change is stored, but not all live nodes have confirmed it: ' +
        'repeat the request to make sure that all nodes apply it',
    )
  }

  async #until(timeoutMs: number, holds: () => boolean | Promise<boolean>): Promise<boolean> {
    const node = this.#node
    return (await until(node.runtime, { timeoutMs, everyMs }, () => node.isClosed || holds())) && !node.isClosed
  }
}
