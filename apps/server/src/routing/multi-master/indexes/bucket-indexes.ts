import { type CheckRequest, type EntriesRequest, storesOfIndex } from '@caskade/cluster/internal'
import type { CatalogIndex } from '@caskade/engine'
import { type DatabaseEnv, type TaskRound, withProgress } from '@caskade/engine/internal'
import { RequestError } from '../../../keyspace/request-error.js'
import type { DeferrableRequest } from '../../member/deferrable-request.js'
import type { Deadline } from '../../request/request-timeouts.js'
import { BucketIndex, type BucketIndexDeps } from './bucket-index.js'

/** Interval at which a node looks whether it must build again, and at most between two polls of a first build. */
const pollMsMax = 500
const storePauseMs = 2

/**
 * A member's part in the indexes of multi-master buckets. It answers the other nodes, runs its own builds, and
 * declares an index ready once enough replicas have built it.
 */
export class BucketIndexes {
  readonly #deps: BucketIndexDeps

  constructor(deps: BucketIndexDeps) {
    this.#deps = deps
    for (const about of ['index-entries', 'index-check'])
      deps.localMember.peers.handlers.set(about, (request: (EntriesRequest | CheckRequest) & DeferrableRequest) => {
        const { node } = deps.localMember
        if (node.isClosed) return undefined
        if (request.canWait && node.replicaStore?.prepareScan?.() === false) return null
        return node.indexes?.handleRequest(request, node.now)
      })
  }

  /** Returns the index, or `undefined` if its keys are strong. */
  of(index: CatalogIndex, deadline?: Deadline): BucketIndex | undefined {
    const [store, other] = storesOfIndex(this.#deps.localMember.node.topology ?? {}, index.prefix)
    return store === '' || other !== undefined ? undefined : new BucketIndex(this.#deps, index, deadline)
  }

  /** Throws unless an index can have this prefix. */
  checkPrefix(prefix: string): void {
    const { localMember } = this.#deps
    const [, other] = storesOfIndex(localMember.node.topology ?? {}, prefix)
    if (other !== undefined)
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        'the keys of an index must be all strong, or all in one multi-master bucket, but the prefix ' +
          `${JSON.stringify(prefix)} covers several buckets: create an index for each, with a prefix inside it`,
      )
  }

  /** Starts the tasks. */
  start(env: DatabaseEnv, onError: (error: Error) => void): void {
    const { localMember } = this.#deps
    const all = (): CatalogIndex[] => env.catalog?.indexes?.filter((index) => this.of(index) !== undefined) ?? []
    const builds = env.tasks.add({
      name: 'replica-indexes',
      isWanted: () => all().length > 0 || localMember.node.indexes?.build.hasWork === true,
      run: async (round) => {
        await this.#build(round)
        builds.wake(pollMsMax)
      },
      onError,
    })
    const unready = (): CatalogIndex[] => all().filter(({ building }) => building !== undefined)
    const readiness = env.tasks.add({
      name: 'index-readiness',
      isWanted: () => unready().length > 0,
      run: async (round) => {
        for (let pollMs = 1; ; pollMs = Math.min(2 * pollMs, pollMsMax)) {
          await env.runtime.sleep(pollMs)
          await round.pause(0)
          if (this.#isFirstLiveMember) for (const index of unready()) await this.#declareIfBuilt(env, index)
        }
      },
      onError,
    })
    const wake = (): void => {
      builds.wake()
      readiness.wake()
    }
    env.onChange(() => queueMicrotask(wake))
    wake()
  }

  async #build(round: TaskRound): Promise<void> {
    const { node, runtime } = this.#deps.localMember
    while (!node.isClosed && node.indexes?.build.hasWork) {
      const beganMs = runtime.nowMs()
      const count = node.buildIndexes()
      const workedMs = runtime.nowMs() - beganMs
      if (count === undefined) await runtime.sleep(storePauseMs)
      else round.done += count
      await round.pause(workedMs)
    }
  }

  get #isFirstLiveMember(): boolean {
    const { member, strong } = this.#deps.localMember.node
    return strong?.livingOthers.every((other) => other > member) === true
  }

  async #declareIfBuilt(env: DatabaseEnv, index: CatalogIndex): Promise<void> {
    if (!(await this.of(index)?.builds())?.hasQuorum) return
    await env.change((catalog) => withProgress(catalog, index.number, undefined))
  }
}
