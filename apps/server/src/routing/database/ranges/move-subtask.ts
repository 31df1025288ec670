import {
  type KeyMove,
  type KeyResult,
  omitFromHistory,
  type PartitionStore,
  sortedByPartition,
  writeHistory,
} from '@caskade/cluster/internal'
import { asMoveReset, encodeKeyScope, type TaskRound } from '@caskade/engine/internal'
import { isMultiMaster, type KeyBucket, type MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import {
  commandKind,
  decodeOutcome,
  decodeVersions,
  encodeDeletions,
  encodeFailure,
  encodeOperations,
} from '../../../keyspace/forwarded-command-format.js'
import { type KeyRange, keyName, rangeAfter } from '../../../keyspace/keys.js'
import { keyOfName, rangeOfNames } from '../../../keyspace/moving-keys.js'
import { putOf, runRecordCommand } from '../../../keyspace/operations.js'
import { RequestError } from '../../../keyspace/request-error.js'
import { misfitError, misfitOf } from '../../buckets/move-checks.js'
import type { LocalMember } from '../../member/local-member.js'
import {
  type BucketEntry,
  entryOf,
  errorOf,
  type MultiMasterWrite,
  replacementIn,
  restoredValues,
  type SuccessResult,
} from '../../multi-master/multi-master.js'
import { partitionError } from '../../request/partition-error.js'
import { WriteSteps, writeOrSplit } from '../write-steps.js'
import {
  decodeMoveWrite,
  encodeMoveWrite,
  type MoveAction,
  type SubtaskRequest,
  type SubtaskResult,
} from './range-job-format.js'
import { failedSubtask, type SubtaskDeps, type SubtaskHost } from './subtask-run.js'

const pageKeysMax = 4096
const pageBytesMax = 4 << 20
/** Maximum number of concurrent multi-master writes. Client requests queue behind them. */
const writesPerStep = 512

interface StorePage {
  readonly keys: readonly Uint8Array[]
  /** Absent for a multi-master bucket, whose keys have yet to be read. */
  readonly entries?: readonly BucketEntry[]
  readonly last: Uint8Array | undefined
}

interface StoreRange extends KeyRange {
  readonly limit: number
  readonly partitions?: readonly number[]
  readonly withValues?: boolean
}

/** Returns the first keys of the range in the bucket's store, whether they belong to it or not. */
export async function storePage(
  { scans, bucketKeys }: Pick<SubtaskDeps, 'scans' | 'bucketKeys'>,
  bucket: KeyBucket | undefined,
  { gte, lt, limit, partitions, withValues = false }: StoreRange,
): Promise<StorePage> {
  if (isMultiMaster(bucket)) {
    const page = await bucketKeys.fromKeyIndexes(bucket, { gte, lt }, limit, partitions)
    if (page !== undefined) return page
    throw new RequestError('CASKADE_UNAVAILABLE', 'a node does not answer, or has yet to receive or sort its keys')
  }
  const { entries, last } = await scans.page({
    database: 0,
    ...(gte.length > 0 && { gte }),
    lt,
    limit,
    keysOnly: !withValues,
    ...(partitions && { partitions: new Set(partitions) }),
  })
  return { keys: entries.map(({ key }) => key), entries, last }
}

/** Gives the streams of only strong keys a `reset`, because the history does not say that a key has left a store. */
export async function resetStrongStreams(
  { partitions }: Pick<SubtaskDeps, 'partitions'>,
  { step }: KeyMove,
): Promise<void> {
  decodeVersions((await partitions.execute(0, encodeMoveWrite(step, new Uint8Array()), true)).reply)
}

/** Runs a move's command at a leader. It bypasses the checks of buckets, so the leader must be at the same step. */
export function runMoveWrite(
  { buckets }: Pick<LocalMember, 'buckets'>,
  store: PartitionStore,
  bytes: Uint8Array,
): Uint8Array {
  const { step, command } = decodeMoveWrite(bytes)
  if (buckets?.move?.step !== step) return encodeFailure(partitionError('unavailable'))
  if (command.length === 0) {
    const value = encodeKeyScope(Buffer.from(buckets.move.prefix), [])
    writeHistory(store, [{ key: command, value, tag: asMoveReset, version: 0, isDeletion: true }])
    return runRecordCommand(store, encodeDeletions([]))
  }
  const reply = runRecordCommand(store, command)
  if (command[0] === commandKind.deletions) omitFromHistory(store)
  return reply
}

/**
 * One leader's share of the work of a key move (docs/internals/cluster/key-moves.md): it copies the keys of the closed
 * window to the target, or sweeps records out of a store to which they do not belong.
 *
 * It needs no lease, because each write is refused once the writing node knows of a later step.
 */
export class MoveSubtask {
  readonly #host: SubtaskHost
  readonly #request: SubtaskRequest
  readonly #action: MoveAction
  readonly #round: TaskRound
  readonly #steps: WriteSteps

  constructor(host: SubtaskHost, request: SubtaskRequest, action: MoveAction, round: TaskRound) {
    this.#host = host
    this.#request = request
    this.#action = action
    this.#round = round
    this.#steps = new WriteSteps(host.deps.localMember.runtime, pageKeysMax)
  }

  async run(): Promise<SubtaskResult> {
    try {
      // Commands must not be submitted from the handler of a peer message.
      await this.#round.pause(0)
      const last = await this.#walk()
      return { count: this.#round.done, completed: this.#request.partitions, last: last && keyName(last) }
    } catch (error) {
      const isOverloaded = (error as RequestError).code === 'CASKADE_OVERLOADED'
      return failedSubtask(isOverloaded ? partitionError('unavailable') : (error as Error))
    }
  }

  async #walk(): Promise<Uint8Array | undefined> {
    const { deps, limits } = this.#host
    const { runtime, buckets } = deps.localMember
    const { work, step } = this.#action
    const move = buckets?.move
    if (move?.step !== step) throw partitionError('unavailable')
    const [source, target] = [move.source, move.target].map((bucket) => bucket && forMove(bucket, step))
    const store = work === 'sweepTarget' ? target : source
    const { ranges, partitions, after } = this.#request
    const options = { partitions, limit: Math.min(pageKeysMax, limits.batchKeys), withValues: work === 'copy' }
    const endMs = runtime.nowMs() + limits.ms
    let last: Uint8Array | undefined = keyOfName(after)
    do {
      const page: StorePage = await storePage(deps, store, {
        ...rangeAfter(rangeOfNames(ranges[0]!), last),
        ...options,
      })
      if (work !== 'copy') await this.#sweep(store, page.keys)
      else if (!isMultiMaster(source)) await this.#copy(move.prefix, target, page.entries!)
      else
        for await (const found of this.#read(source, page.keys, false))
          await this.#copy(
            move.prefix,
            target,
            found.map(({ key, result }) => entryOf(key, result)!),
          )
      last = page.last
    } while (last !== undefined && runtime.nowMs() < endMs)
    return last
  }

  /** Reads the keys at all replicas, and yields those that have a value, in parts of bounded size. */
  async *#read(
    bucket: MultiMasterBucket,
    keys: readonly Uint8Array[],
    isHeadOnly: boolean,
  ): AsyncGenerator<{ key: Uint8Array; result: SuccessResult }[]> {
    const options = { level: 'all', isHeadOnly } as const
    for (const reads = keys.map((key) => ({ bucket, key, options })); reads.length > 0;) {
      const results = await this.#host.deps.multiMaster.readEach(reads, pageBytesMax)
      const found = reads.splice(0, results.length).map(({ key }, i) => ({ key, result: results[i]! }))
      yield found.filter(({ result }) => result.status === 'ok')
    }
  }

  async #copy(prefix: string, target: KeyBucket | undefined, entries: readonly BucketEntry[]): Promise<void> {
    const misfit = entries.map((entry) => misfitOf(entry, target?.replication?.resolution)).find(Boolean)
    if (misfit !== undefined) throw misfitError(prefix, [misfit])
    if (isMultiMaster(target)) await this.#writeEach(target, entries, (entry) => copyOf(target, entry))
    else
      await this.#writeAtLeaders(entries, async (part, execute) => {
        const command = encodeOperations(part.map(putOfEntry))
        decodeOutcome(await execute(command), command)
      })
    this.#round.done += entries.length
  }

  async #sweep(store: KeyBucket | undefined, keys: readonly Uint8Array[]): Promise<void> {
    if (!isMultiMaster(store))
      return this.#writeAtLeaders(
        keys.map((key) => ({ key })),
        async (part, execute) => void decodeVersions(await execute(encodeDeletions(part.map(({ key }) => key)))),
      )
    // With the condition, a deletion that is delayed until the key has moved back cannot remove it.
    for await (const found of this.#read(store, keys, true))
      await this.#writeEach(store, found, ({ result: { context, version } }) => ({
        value: undefined,
        context,
        condition: { ifVersion: version },
      }))
  }

  /** Sends one command for each partition. Waits for all of them, also if one fails. */
  #writeAtLeaders<Item extends { readonly key: Uint8Array }>(
    items: readonly Item[],
    write: (part: readonly Item[], execute: (command: Uint8Array) => Promise<Uint8Array>) => Promise<void>,
  ): Promise<void> {
    const { partitions, localMember } = this.#host.deps
    const partitionOf = ({ key }: Item): number => localMember.partitionOf(key, 0, key.length)
    const writeIn = ([partition, all]: [number, Item[]]): Promise<void> => {
      const execute = async (command: Uint8Array): Promise<Uint8Array> =>
        (await partitions.execute(partition, encodeMoveWrite(this.#action.step, command), true)).reply
      return writeOrSplit(all, (part) => write(part, execute))
    }
    const writeBatch = async (batch: readonly Item[]): Promise<void> => {
      for (const outcome of await Promise.allSettled(sortedByPartition(batch, partitionOf).map(writeIn)))
        if (outcome.status === 'rejected') throw outcome.reason
      await localMember.node.records.backpressure()
    }
    // Only indexes make the cost of a write unpredictable.
    const isIndexed = localMember.node.topology!.catalog?.value.indexes?.length
    return isIndexed ? this.#steps.run(items, writeBatch) : writeBatch(items)
  }

  /** Writes to all replicas, so that any later read or write of a client, whatever its quorum, finds the result. */
  async #writeEach<Item extends { readonly key: Uint8Array }>(
    bucket: MultiMasterBucket,
    items: readonly Item[],
    writeOf: (item: Item) => MultiMasterWrite,
  ): Promise<void> {
    const { multiMaster } = this.#host.deps
    for (let at = 0; at < items.length; at += writesPerStep) {
      const { deadlineMs } = multiMaster
      const write = (item: Item): Promise<KeyResult> =>
        new Promise((done) =>
          multiMaster.submitWrite(bucket, item.key, { ...writeOf(item), level: 'all' }, deadlineMs, done),
        )
      for (const result of await Promise.all(items.slice(at, at + writesPerStep).map(write)))
        if (result.status === 'error')
          throw result.code === 'CASKADE_CONDITION' ? partitionError('unavailable') : errorOf(result)
    }
  }
}

/** Returns the bucket as the move uses it: with all keys of its store, and without a default TTL. */
const forMove = (bucket: KeyBucket, moveStep: number): KeyBucket => ({ ...bucket, since: -1, ttlMs: 0, moveStep })

const putOfEntry = ({ key, value, tag, expiresAt }: BucketEntry) => putOf(key, value, tag, expiresAt)

const copyOf = (bucket: MultiMasterBucket, entry: BucketEntry): MultiMasterWrite =>
  replacementIn(bucket, restoredValues((entry.siblings ?? [entry]).map(putOfEntry), 0))
