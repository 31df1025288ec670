import { type BucketOptions, gates, type KeyMoveRequest, parentOf, protocolOf } from '@caskade/cluster/internal'
import { BucketTable, bucketLabel, type KeyBucket, type TableMove } from '../../keyspace/bucket-table.js'
import type { KeyRange } from '../../keyspace/keys.js'
import type { StoreRule } from '../../keyspace/record-fit.js'
import { RequestError } from '../../keyspace/request-error.js'
import type { BucketResponse, BucketSettings, MovePlan } from '../buckets/bucket-schema.js'
import { type BucketSettingsWriter, noSuchBucket, ttlMsOf } from '../buckets/bucket-settings.js'
import { misfitError, misfitOf, moveNotes, takesAll } from '../buckets/move-checks.js'
import { changedSettings, describeBucket, movedSettings, replicationOf } from '../buckets/settings-rules.js'
import type { LocalMember } from '../member/local-member.js'
import { requireGate } from '../member/protocol-gate.js'
import type { BucketEntry } from '../multi-master/multi-master.js'
import type { CountedKeys } from '../request/key-selection.js'
import type { ListedRange } from '../strong/cluster-scans.js'
import { KeyMover, type KeyMoverDeps } from './key-mover.js'

interface BucketMovesDeps extends Omit<KeyMoverDeps, 'checkLeft'> {
  readonly bucketSettings: BucketSettingsWriter
  readonly keys: {
    visit(range: ListedRange, visit: (entry: BucketEntry) => boolean): Promise<void>
    count(keys: CountedKeys): Promise<number>
  }
}

/** Keys that a request takes to another store. */
interface Passage {
  readonly prefix: string
  readonly ranges: readonly KeyRange[]
  readonly source: KeyBucket | undefined
  readonly target: StoreRule
  readonly requestOf: (keysTotal: number) => KeyMoveRequest
}

const misfitsMax = 10

const ruleOf = (bucket: KeyBucket | undefined): StoreRule => bucket?.replication?.resolution

/**
 * Serves an administrator's changes of buckets. It begins or reverses a key move where one is needed, and leaves all
 * other changes to `BucketSettingsWriter`. Throughout, `requested` is `undefined` for a deletion.
 */
export class BucketMoves {
  readonly #mover: KeyMover
  readonly #deps: BucketMovesDeps
  readonly #localMember: LocalMember

  constructor(deps: BucketMovesDeps) {
    this.#deps = deps
    this.#localMember = deps.localMember
    const checkLeft = ({ prefix, leftRanges: ranges, source, target }: TableMove): Promise<number> =>
      this.#check({ prefix, ranges, source, target: ruleOf(target) })
    this.#mover = new KeyMover({ ...deps, checkLeft })
  }

  /** Creates or changes a bucket. If that moves keys, it resolves once the move has begun. */
  async put(prefix: string, requested: BucketSettings, mayMove: boolean): Promise<BucketResponse> {
    const put = (): Promise<KeyBucket> => this.#deps.bucketSettings.put(prefix, requested)
    const bucket = await (mayMove ? this.#change(prefix, requested, put) : put())
    const table = this.#table
    return describeBucket(table.named(prefix) ?? bucket!, table.move)
  }

  /** Deletes a bucket. Resolves to whether its keys are still moving to the enclosing one. */
  async delete(prefix: string): Promise<boolean> {
    await this.#change(prefix, undefined, () => this.#deps.bucketSettings.delete(prefix))
    return this.#table.move?.prefix === prefix
  }

  /** Says what `put` or `delete` would do to the existing keys, and changes nothing. `unplaced` are further strong buckets. */
  async plan(prefix: string, requested: BucketSettings | undefined, unplaced: readonly string[]): Promise<MovePlan> {
    const { prefixes = [], ...topology } = this.#localMember.node.topology ?? { buckets: [] }
    const added = unplaced.map(
      (each) => ({ prefix: each, multiMaster: '', ttlMs: 0, state: 'active', since: 0 }) as const,
    )
    const passage = this.#passageOf(
      prefix,
      requested,
      new BucketTable({ ...topology, prefixes: [...prefixes, ...added] }),
    )
    if (passage === undefined) return { keys: 0, problems: [], notes: [] }
    const { keys, problems } = await this.#survey(passage)
    return { keys, problems, notes: moveNotes(ruleOf(passage.source), passage.target) }
  }

  get #table(): BucketTable {
    return this.#localMember.buckets ?? new BucketTable({ buckets: [] })
  }

  /** `withoutMove` makes the change as far as it moves no key, and throws otherwise. */
  async #change<T>(
    prefix: string,
    requested: BucketSettings | undefined,
    withoutMove: () => Promise<T>,
  ): Promise<T | undefined> {
    const table = this.#table
    const current = table.named(prefix)
    if (table.move?.prefix === prefix) {
      const reversal = this.#passageOf(prefix, requested)
      if (reversal !== undefined) await this.#start(reversal)
      return requested && withoutMove()
    }
    if (current?.state !== 'active' || requested === undefined || movedSettings(current, requested) === undefined)
      try {
        return await withoutMove()
      } catch (error) {
        if ((error as RequestError).code !== 'CASKADE_BUCKET_NOT_EMPTY' || !this.#canMove) throw error
      }
    const passage = this.#passageOf(prefix, requested)
    if (passage === undefined) return withoutMove()
    await this.#start(passage)
    return undefined
  }

  get #canMove(): boolean {
    const { topology } = this.#localMember.node
    return topology === undefined || protocolOf(topology) >= gates.keyMoves.protocol
  }

  #optionsOf(settings: BucketSettings): BucketOptions | undefined {
    return replicationOf(settings, this.#localMember.node.settings.replicas)
  }

  /** Returns what the request moves, or `undefined` if its keys stay in their store. Throws if it is invalid. */
  #passageOf(prefix: string, requested: BucketSettings | undefined, table = this.#table): Passage | undefined {
    if (table.move?.prefix === prefix) return this.#reversalOf(table.move, requested)
    const current = table.named(prefix)
    if (current === undefined && requested === undefined) throw noSuchBucket(prefix)
    const settings = requested && current ? movedSettings(current, requested) : requested
    if (requested !== undefined && settings === undefined)
      return void this.#optionsOf(changedSettings(current!, requested))
    const parent = parentOf(table.all, prefix)
    const source = current ?? parent
    const target = settings && { ttlMs: ttlMsOf(settings), options: this.#optionsOf(settings) }
    const rule = target === undefined ? ruleOf(parent) : target.options?.resolution
    if (ruleOf(source) === undefined && rule === undefined) return undefined
    const request = { step: 'begin', prefix, source: source?.multiMaster ?? '', target } as const
    const requestOf = (keysTotal: number): KeyMoveRequest => ({ ...request, keysTotal })
    return { prefix, ranges: table.ownRanges(prefix), source, target: rule, requestOf }
  }

  #reversalOf(move: TableMove, requested: BucketSettings | undefined): Passage | undefined {
    const { prefix, source, target } = move
    const isRequested = (bucket: KeyBucket | undefined): boolean =>
      bucket?.prefix === prefix ? requested !== undefined && !movedSettings(bucket, requested) : requested === undefined
    if (isRequested(target)) return undefined
    const addsBucket = source?.prefix !== prefix && ruleOf(source) === undefined && requested?.kind === 'strong'
    if (!isRequested(source) && !addsBucket)
      throw new RequestError(
        'CASKADE_BUCKET_EXISTS',
        `the keys of the ${bucketLabel(move)} are moving: wait until that has ended, or go back by ` +
          (source?.prefix === prefix ? 'asking for its earlier kind and rule' : 'deleting the bucket'),
      )
    if (requested !== undefined) this.#optionsOf(addsBucket ? requested : changedSettings(source!, requested))
    const requestOf = (): KeyMoveRequest => ({ step: 'reverse', prefix, source: source?.multiMaster ?? '', addsBucket })
    return { prefix, ranges: move.movedRanges, source: target, target: ruleOf(source), requestOf }
  }

  async #start(passage: Passage): Promise<void> {
    const { bucketSettings } = this.#deps
    const localMember = this.#localMember
    const { move } = this.#table
    if (localMember.hasTopology) requireGate(localMember, gates.keyMoves, 'changes of the kind or the rule of a bucket')
    if (move !== undefined && move.prefix !== passage.prefix)
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        `the keys of the ${bucketLabel(move)} are moving, and only one move runs at a time: wait until it has ended`,
      )
    const { topology, records } = localMember.node
    const loading = (topology ?? records).catalog?.value?.loading?.kind
    if (loading === 'time')
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        'keys cannot move while their expiries are rewritten: try again later',
      )
    if (loading === 'import')
      throw new RequestError(
        'CASKADE_UNAVAILABLE',
        'keys cannot move while "caskade import --follow" is loading them: end it first, or run "caskade import --finish"',
      )
    const keys = await this.#check(passage)
    await bucketSettings.becomeCluster()
    await bucketSettings.changeTopology({ type: 'keyMove', ...passage.requestOf(keys) })
    await bucketSettings.awaitPropagation()
    this.#mover.start()
  }

  /** Resolves to the number of keys, or throws if the target cannot hold one of them. */
  async #check(passage: Omit<Passage, 'requestOf'>): Promise<number> {
    const { keys, problems } = await this.#survey(passage)
    if (problems.length > 0) throw misfitError(passage.prefix, problems)
    return keys
  }

  /** Counts the keys, and finds the first that the target cannot hold. The count stops with the last of those. */
  async #survey({ ranges, source, target }: Omit<Passage, 'requestOf'>): Promise<Omit<MovePlan, 'notes'>> {
    const found = { keys: 0, problems: [] as string[] }
    const visit = (entry: BucketEntry): boolean => {
      const misfit = misfitOf(entry, target)
      found.keys++
      return misfit === undefined || found.problems.push(misfit) < misfitsMax
    }
    for (const range of ranges) {
      if (takesAll(ruleOf(source), target)) found.keys += await this.#deps.keys.count({ database: 0, ...range })
      else if (found.problems.length < misfitsMax)
        await this.#deps.keys.visit({ database: 0, ...range, keysOnly: false, order: 'any' }, visit)
    }
    return found
  }
}
