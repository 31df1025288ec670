import type { Catalog } from '@caskade/engine'
import { until } from '@caskade/engine/internal'
import { RequestError } from '../keyspace/request-error.js'
import type { Router } from '../routing/router.js'
import { type Closure, closureOf } from './closure-policy.js'
import { storeCatalog } from './stored-catalog.js'

/** Asks a node to settle (see `ClosureGate.fence`), and whether it has done so. `round` identifies the fence. */
interface SettleRequest {
  readonly about: 'loading-settled'
  readonly round: number
}

/**
 * Ends the requests that began before the node was closed, within `graceMs`. A node that has missed the fence gives
 * them no time, because their replies could describe a partly loaded database.
 */
export type ClosureListener = (graceMs: number) => Promise<void> | void

export interface NodeSecrets {
  readonly hasPassword: boolean
  /** Whether nodes need a secret that clients do not know, without which a cluster cannot have users. */
  readonly hasOwnSecret: boolean
}

const graceMs = 1000
const fenceWait = { timeoutMs: 15_000, everyMs: 10 } as const

/**
 * Whether a node is closed to clients, as during a restore. It follows the catalog, so all nodes agree, also after a
 * restart. The ports check `id` or `closure` for each request, and `loading-steps.ts` changes the catalog.
 */
export class ClosureGate {
  closure: Closure | undefined
  /** `closure?.id`. A Redis connection may use the data if it has declared the same id, which is normally none. */
  id: string | undefined
  readonly listeners = new Set<ClosureListener>()
  readonly secrets: NodeSecrets
  readonly #router: Router
  #catalog: Catalog | undefined
  #bucketsProblem: string | undefined
  /** The work that a fence waits for. */
  readonly #running = new Set<Promise<unknown>>()
  /** Whether this node has settled, for each fence since `id` last changed. */
  readonly #rounds = new Map<number, boolean>()

  constructor(router: Router, secrets: NodeSecrets) {
    this.#router = router
    this.secrets = secrets
    this.#catalog = router.env.catalog
    this.#update()
    router.env.onChange((catalog) => this.#adopt(catalog))
    router.localMember?.peers.handlers.set('loading-settled', ({ round }: SettleRequest) => this.#hasSettled(round))
  }

  /** Closes the node until it stops, because it could not load the multi-master records of its directory. */
  closeForBuckets(problem: string): void {
    this.#bucketsProblem = problem
    this.#update()
  }

  #adopt(catalog: Catalog | undefined): void {
    const before = this.#catalog
    this.#catalog = catalog
    this.#update()
    if (catalog?.loading?.kind === before?.loading?.kind && catalog?.userChanges === before?.userChanges) return
    // The router has the new catalog only after its listeners. If this fails, the cluster stores it within a second.
    this.track(Promise.resolve().then(() => storeCatalog(this.#router)))
  }

  #update(): void {
    const wasOpen = this.closure === undefined
    const catalog = this.#catalog
    this.closure = closureOf({ catalog, hasPassword: this.secrets.hasPassword, bucketsProblem: this.#bucketsProblem })
    if (this.id === this.closure?.id) return
    this.id = this.closure?.id
    this.#rounds.clear()
    if (this.id === undefined) return
    const isLate = wasOpen && catalog?.loading?.isChecked !== false
    for (const listener of this.listeners) this.track(Promise.resolve(listener(isLate ? 0 : graceMs)))
  }

  /** Makes later fences wait for `work`, whether or not it succeeds. */
  track(work: Promise<unknown>): void {
    const remove = () => this.#running.delete(work)
    this.#running.add(work)
    work.then(remove, remove)
  }

  /**
   * Resolves once every live node has this node's catalog, has ended the requests that were running, and has synced
   * its stores. A read then sees every write that a client was told about. Call it only while the node is closed.
   */
  async fence(): Promise<void> {
    const { env, localMember, runtime, route } = this.#router
    if (localMember === undefined || route.epoch === 0) return this.#settle()
    await env.spread()
    const request: SettleRequest = { about: 'loading-settled', round: runtime.random() }
    const haveSettled = async () => {
      const members = [localMember.node.member!, ...localMember.livingOthers]
      return (await Promise.all(members.map((each) => localMember.peers.callMember(each, request)))).every(Boolean)
    }
    if (!(await until(runtime, fenceWait, () => localMember.isClosed || haveSettled())))
      throw new RequestError('CASKADE_UNAVAILABLE', 'not all nodes have ended their requests: try again')
    await env.announce()
  }

  #hasSettled(round: number): boolean {
    const rounds = this.#rounds
    if (!rounds.has(round)) {
      rounds.set(round, false)
      this.#settle().then(
        () => rounds.set(round, true),
        () => rounds.delete(round),
      )
    }
    return rounds.get(round)!
  }

  async #settle(): Promise<void> {
    const { store, localMember, runtime } = this.#router
    await Promise.allSettled(this.#running)
    const isIdle = () =>
      localMember?.isClosed ||
      !localMember?.buckets?.multiMaster.some(({ multiMaster }) =>
        localMember.node.requests.isWriting(multiMaster, () => true),
      )
    await until(runtime, fenceWait, isIdle)
    await Promise.all([store.sync(), localMember?.node.syncState()])
  }
}
