import { type CheckRequest, type EntriesRequest, indexesSpanStores, storesOfIndex } from '@caskade/cluster/internal'
import type { CatalogIndex } from '@caskade/engine'
import {
  type DatabaseEnv,
  type IndexReader,
  type LeaderlessIndex,
  type TaskRound,
  withProgress,
} from '@caskade/engine/internal'
import { bucketChangingError } from '../../../keyspace/bucket-table.js'
import { rangeUnder } from '../../../keyspace/keys.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { DeferrableRequest } from '../../member/deferrable-request.js'
import type { Deadline } from '../../request/request-timeouts.js'
import { BucketIndex, type BucketIndexDeps } from './bucket-index.js'
import { IndexParts } from './index-parts.js'
import { MergedIndex } from './merged-index.js'

/** Interval at which a node looks whether it must build again, and at most between two polls of a first build. */
const pollMsMax = 500
const storePauseMs = 2
const clockTimeoutMs = 1000

/**
 * A member's part in the indexes of multi-master buckets. It answers the other nodes, runs its own builds and sweeps, and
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
    deps.localMember.peers.handlers.set('index-clock', () => this.#clockMs)
  }

  /** Returns the index's part in multi-master buckets, or `undefined` if all its keys are strong. */
  of(index: CatalogIndex, deadline?: Deadline): LeaderlessIndex | undefined {
    const { topology } = this.#deps.localMember.node
    const stores = storesOfIndex(topology ?? {}, index.prefix)
    const parts = (topology?.buckets ?? [])
      .filter(({ name }) => stores.includes(name))
      .map(({ number }) => new BucketIndex(this.#deps, index, number, deadline))
    return parts.length === 0 ? undefined : new IndexParts(parts, stores.includes(''))
  }

  readerOf(index: CatalogIndex, strong: IndexReader, deadline?: Deadline): IndexReader {
    return new MergedIndex(this.#deps, index, strong, deadline)
  }

  /** Throws unless an index can have this prefix. */
  checkPrefix(prefix: string): void {
    const { node, buckets } = this.#deps.localMember
    if (node.topology === undefined || indexesSpanStores(node.topology)) return
    for (const { bucket } of buckets?.spansIn(rangeUnder(Buffer.from(prefix))) ?? [])
      if (bucket !== undefined && bucket.state !== 'active') throw bucketChangingError(bucket)
    if (storesOfIndex(node.topology, prefix).length > 1)
      throw new RequestError(
        'CASKADE_WRONG_BUCKET_KIND',
        `the prefix ${JSON.stringify(prefix)} covers several buckets, which an index can only after ` +
          '"caskade upgrade finish": run that, or create an index for each, with a prefix inside it',
      )
  }

  /** Starts the tasks. */
  start(env: DatabaseEnv, onError: (error: Error) => void): void {
    const { localMember } = this.#deps
    const builds = env.tasks.add({
      name: 'replica-indexes',
      isWanted: () => (localMember.node.topology?.buckets.length ?? 0) > 0,
      run: async (round) => {
        await this.#build(round)
        await this.#sweep(round)
        builds.wake(pollMsMax)
      },
      onError,
    })
    // `IndexBuilder` has the others.
    const unready = (): CatalogIndex[] =>
      env.catalog?.indexes?.filter(
        (index) => index.building && (index.building.hasStrongEntries || this.of(index)?.hasStrongKeys === false),
      ) ?? []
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

  #build(round: TaskRound): Promise<void> {
    const { node } = this.#deps.localMember
    return this.#runSteps(
      round,
      () => node.indexes?.build.hasWork === true,
      () => node.buildIndexes(),
    )
  }

  /** This node's time, unless it is only a guess. */
  get #clockMs(): number | undefined {
    const { clock } = this.#deps.multiMaster
    return !this.#deps.localMember.node.isClosed && clock.isKnown ? clock.now() : undefined
  }

  /** Removes the entries that have expired by the clocks of all live members. It gives way to a build. */
  async #sweep(round: TaskRound): Promise<void> {
    const { node, peers } = this.#deps.localMember
    const ownMs = this.#clockMs
    const { indexes, strong } = node
    if (ownMs === undefined || strong === undefined || !indexes?.sweep.isDue(ownMs)) return
    const ask = (member: number) => peers.callMember<number>(member, { about: 'index-clock' }, clockTimeoutMs)
    const times = await Promise.all(strong.livingOthers.map(ask))
    if (node.isClosed || !times.every((each) => each !== undefined)) return
    indexes.sweep.begin(Math.min(ownMs, ...times))
    const hasWork = (): boolean => node.indexes === indexes && indexes.sweep.hasWork && !indexes.build.hasWork
    await this.#runSteps(round, hasWork, () => node.sweepIndexes())
  }

  async #runSteps(round: TaskRound, hasWork: () => boolean, step: () => number | undefined): Promise<void> {
    const { node, runtime } = this.#deps.localMember
    while (!node.isClosed && hasWork()) {
      const beganMs = runtime.nowMs()
      const count = step()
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
    if ((await this.of(index)?.builds())?.hasQuorum === false) return
    await env.change((catalog) => withProgress(catalog, index.number, undefined))
  }
}
