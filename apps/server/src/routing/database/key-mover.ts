import type { KeyMoveStep } from '@caskade/cluster/internal'
import { isMultiMaster, type TableMove } from '../../keyspace/bucket-table.js'
import { type KeyRange, keyName, rangeAfter } from '../../keyspace/keys.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { BucketSettingsWriter } from '../buckets/bucket-settings.js'
import type { LocalMember } from '../member/local-member.js'
import type { ClusterEnv } from './cluster-env.js'
import { MoveFences, type MoveFencesDeps } from './move-fences.js'
import { resetStrongStreams, storePage } from './ranges/move-subtask.js'
import type { MoveAction } from './ranges/range-job-format.js'

export interface KeyMoverDeps extends MoveFencesDeps {
  readonly bucketSettings: Pick<BucketSettingsWriter, 'isTopologyDurable' | 'fenceLeaders' | 'changeTopology'>
  readonly env: Pick<ClusterEnv, 'jobs' | 'sync'>
  /** Throws if the target cannot hold one of the keys that are left. */
  readonly checkLeft: (move: TableMove) => Promise<unknown>
}

/** Time after which a node asks whether any other is running the move. */
const abandonedMs = 700
const retryMs = 1000
const misfitRetryMs = 5000
/** The least time that the source gets to finish the requests that were admitted before a window. */
const graceMs = 30
const [firstWindowKeys, windowKeysMax] = [256, 32_768]
/** The parts of the request timeout that a window should last, and after which it is given up. */
const [usualShare, windowShare] = [0.22, 0.6]

/**
 * Takes the keys of the topology's `KeyMove` to their new store, one window at a time
 * (docs/internals/cluster/key-moves.md). Any node may run it, and the latest one to take a step supersedes the others.
 * After a failure it gives the window back to the source, sweeps both stores, and goes on.
 */
export class KeyMover {
  readonly #deps: KeyMoverDeps
  readonly #localMember: LocalMember
  readonly #fences: MoveFences
  #isRunning = false
  #isWatching = false
  /** The `KeyMove.runner` of this attempt, until one of its steps fails. */
  #runner: string | undefined
  #windowKeys = firstWindowKeys

  constructor(deps: KeyMoverDeps) {
    const { localMember } = deps
    this.#deps = deps
    this.#localMember = localMember
    this.#fences = new MoveFences(deps)
    localMember.peers.handlers.set('move-running', () => this.#isRunning)
    localMember.catalogListeners.push(() => this.#watch())
    this.#watch()
  }

  /** Runs the move on this node, unless it is running here. */
  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    void this.#run().finally(() => {
      this.#isRunning = false
      this.#watch()
    })
  }

  #watch(): void {
    const { buckets, isClosed, runtime, peers, timeouts } = this.#localMember
    if (buckets?.move === undefined || isClosed || this.#isRunning || this.#isWatching) return
    this.#isWatching = true
    runtime.after(abandonedMs * (1 + runtime.random() / 2), async () => {
      if (this.#localMember.isClosed) return
      // A busy runner may be slow to answer, which does harm only while requests wait for its window.
      const timeoutMs = buckets.held === undefined ? timeouts.requestTimeoutMs : abandonedMs
      const hasStepped = (): boolean => this.#localMember.buckets?.move?.step !== buckets.move!.step
      const answers = hasStepped() ? [] : await peers.callOthers<boolean>({ about: 'move-running' }, timeoutMs)
      this.#isWatching = false
      if (answers.includes(true) || hasStepped() || this.#localMember.isCutOff) this.#watch()
      else this.start()
    })
  }

  /** The move, unless it has ended or another node has taken a step. */
  get #ownMove(): TableMove | undefined {
    const { buckets, isClosed } = this.#localMember
    return buckets?.move?.runner === this.#runner && !isClosed ? buckets?.move : undefined
  }

  get #move(): TableMove {
    const move = this.#ownMove
    if (move === undefined) throw new RequestError('CASKADE_UNAVAILABLE', 'another node has taken over the move')
    return move
  }

  async #run(): Promise<void> {
    const { runtime, buckets } = this.#localMember
    this.#runner = runtime.uniqueName()
    let hasMisfit = false
    try {
      if (buckets?.move === undefined) return
      await this.#take({ step: 'open', problem: buckets.move.problem }, buckets.move)
      for (;;) {
        try {
          if (hasMisfit) await this.#deps.checkLeft(this.#move)
          return await this.#moveAll()
        } catch (error) {
          const { code, message: problem } = error as RequestError
          hasMisfit = code === 'CASKADE_BUCKET_NOT_EMPTY'
          const { window, problem: known } = this.#move
          if (window?.phase === 'closed') await this.#take({ step: 'return' })
          if (window !== undefined) await this.#open(problem)
          else if (problem !== known) await this.#take({ step: 'open', problem })
          await runtime.sleep(hasMisfit ? misfitRetryMs : retryMs)
        }
      }
    } catch {
      // This node cannot change the topology, or is superseded. Like the others, it now watches the move.
    }
  }

  async #moveAll(): Promise<void> {
    const { runtime } = this.#localMember
    const { env, bucketSettings } = this.#deps
    await this.#fence('adopted')
    if (!isMultiMaster(this.#move.source) && this.#move.movedRanges.length === 0) {
      // The request was checked while the strong keys still took any record.
      await bucketSettings.fenceLeaders(this.#move.step)
      await this.#deps.checkLeft(this.#move)
    }
    if (this.#move.hasLateCopies) await runtime.sleep(env.jobs.lateDeletionMs)
    await this.#sweep('sweepTarget', this.#move.leftRanges)
    await this.#sweep('sweepSource', this.#move.movedRanges)
    for (let [range] = this.#move.leftRanges; range !== undefined; [range] = this.#move.leftRanges) {
      const window = await this.#nextWindow(range)
      await this.#moveWindow(window)
      await this.#sweep('sweepSource', [window])
    }
    // A write with an unknown outcome may have reached the source after its sweep, or a power cut may have undone one.
    await this.#sweep('sweepSource', this.#move.movedRanges)
    await this.#take({ step: 'open', problem: '' })
    await this.#sync(this.#move.source)
    if (isMultiMaster(this.#move.source) !== isMultiMaster(this.#move.target))
      await resetStrongStreams(env.jobs.deps, this.#move)
    await this.#take({ step: 'end', endTime: await bucketSettings.fenceLeaders(this.#move.step) })
  }

  /** Returns the start of the range that has about `#windowKeys` keys. */
  async #nextWindow(range: KeyRange): Promise<KeyRange> {
    const { deps, limits } = this.#deps.env.jobs
    let rest = range
    for (let limit = Math.min(this.#windowKeys, limits.batchKeys); limit > 0;) {
      const { keys, last } = await storePage(deps, this.#move.source, { ...rest, limit })
      if (last === undefined) return range
      rest = rangeAfter(range, last)
      limit -= keys.length
    }
    return { gte: range.gte, lt: rest.gte }
  }

  async #moveWindow(window: KeyRange): Promise<void> {
    const { runtime, timeouts } = this.#localMember
    const { source, target } = this.#move
    const heldAtMs = runtime.nowMs()
    const deadlineMs = heldAtMs + windowShare * timeouts.requestTimeoutMs
    await this.#take({ step: 'hold', gte: keyName(window.gte), lt: window.lt && keyName(window.lt) })
    await this.#fence('adopted', deadlineMs)
    // Requests take longer in a cluster that is slow to spread a topology.
    await runtime.sleep(Math.max(graceMs, Math.min(runtime.nowMs() - heldAtMs, 5 * graceMs)))
    await this.#fence('drained', deadlineMs)

    await this.#take({ step: 'close' })
    const processes = await this.#fence('fenced', deadlineMs)
    if (!isMultiMaster(source)) await this.#before(deadlineMs, this.#deps.bucketSettings.fenceLeaders(this.#move.step))
    const [size, copyingAtMs] = [this.#windowKeys, runtime.nowMs()]
    // In case the copy takes too long.
    this.#windowKeys = Math.ceil(size / 8)
    const keys = await this.#before(deadlineMs, this.#runJob('copy', window))
    const copyMs = runtime.nowMs() - copyingAtMs + 1
    await this.#before(deadlineMs, this.#sync(target))
    // A node that has lost power may have lost copies, and would still confirm the sync.
    if ((await this.#fence('adopted', deadlineMs)) !== processes)
      throw new RequestError('CASKADE_UNAVAILABLE', 'a node has restarted')

    await this.#take({ step: 'switch', keys })
    await this.#open('')
    const usualMs = usualShare * timeouts.requestTimeoutMs
    const growth = Math.max(usualMs - (runtime.nowMs() - heldAtMs - copyMs), usualMs / 2) / copyMs
    // A window with few keys says nothing about the time for many.
    const next = keys < size / 2 && growth > 1 ? size : Math.ceil(size * Math.min(4, growth))
    this.#windowKeys = Math.min(windowKeysMax, Math.max(next, Math.min(2 * size, 16)))
    await this.#fence('adopted')
  }

  /** Lets the requests go on once the members know the window's store. One that is late refuses them, so it gets little time. */
  async #open(problem: string): Promise<void> {
    const { runtime, timeouts } = this.#localMember
    await this.#fence('adopted', runtime.nowMs() + timeouts.requestTimeoutMs / 10).catch(() => {})
    await this.#take({ step: 'open', problem })
  }

  async #sweep(work: MoveAction['work'], ranges: readonly KeyRange[]): Promise<void> {
    for (const range of ranges) await this.#runJob(work, range)
  }

  async #runJob(work: MoveAction['work'], range: KeyRange): Promise<number> {
    const { step } = this.#move
    const isWanted = (): boolean => this.#ownMove?.step === step
    // A copy that has failed may still arrive, so a second one would prove nothing.
    const job = { action: { name: 'move', work, step }, ranges: [range], isWanted, isOnce: work === 'copy' } as const
    let total = 0
    for await (const { count } of this.#deps.env.jobs.run(job)) total += count
    return total
  }

  /** Waits until the writes to the bucket's store survive a power cut of all nodes. */
  async #sync(bucket: TableMove['source']): Promise<void> {
    await (isMultiMaster(bucket) ? this.#fence('synced') : this.#deps.env.sync())
  }

  #fence(goal: Parameters<MoveFences['await']>[1], deadlineMs = this.#localMember.timeouts.deadline().atMs) {
    return this.#fences.await(this.#move.step, goal, deadlineMs)
  }

  /** Stops waiting for `work` at the deadline. */
  #before<T>(deadlineMs: number, work: Promise<T>): Promise<T> {
    const { runtime } = this.#localMember
    return new Promise((resolve, reject) => {
      const cancel = runtime.after(Math.max(0, deadlineMs - runtime.nowMs()), () =>
        reject(new RequestError('CASKADE_UNAVAILABLE', 'the nodes have taken too long to copy some keys')),
      )
      work.then(resolve, reject).finally(cancel)
    })
  }

  async #take(step: KeyMoveStep, { step: after }: TableMove = this.#move): Promise<void> {
    try {
      await this.#deps.bucketSettings.changeTopology({ type: 'keyMove', after, runner: this.#runner!, ...step })
    } catch (error) {
      // The step may still take effect.
      this.#runner = undefined
      throw error
    }
  }
}
