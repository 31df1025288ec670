import type { MultiMasterBucket } from '../../../keyspace/bucket-table.js'
import { encodeReplies } from '../../../keyspace/forwarded-command-format.js'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LeaderExecutor } from '../../strong/leader-executor.js'
import { FetchedKey } from '../fetched-store.js'
import type { MultiMaster, SuccessResult } from '../multi-master.js'
import { decodePipeline, isPipeline, type KeyCommand } from './conditional-write-format.js'
import { OneKeyStore } from './one-key-store.js'

export interface BatchDeps {
  readonly multiMaster: Pick<MultiMaster, 'clock'>
  readonly leader: Pick<LeaderExecutor, 'effects' | 'runOnFetched'>
}

/** The key of a batch, and its location. */
export interface BatchKey {
  readonly bucket: MultiMasterBucket
  readonly key: Uint8Array
  readonly partition: number
}

/** The outcome of a request in memory. It is final once the batch's writes so far, if any, are acknowledged. */
export interface Execution {
  readonly reply: Uint8Array
  readonly effect: (() => void) | undefined
}

/** Limit on the writes and replies of a batch. It bounds the time for which the batch blocks the event loop. */
const batchBytesMax = 4 << 20
/** What each command counts towards that limit, besides its writes and reply. */
const commandBytes = 1024
const rollBack = Symbol('the command was postponed')

/**
 * Runs requests on the result of one quorum read, in memory (docs/internals/cluster/conditions.md#batches). Each sees the writes of
 * those before it, and `fetched` holds the last one.
 */
export class CommandBatch {
  readonly fetched: FetchedKey
  /** Whether the read may have missed an acknowledged write, and all writes so far have only changed the expiry. */
  isBlindRewrite: boolean
  readonly #leader: BatchDeps['leader']
  readonly #partition: number
  readonly #store: OneKeyStore
  #bytesLeft = batchBytesMax

  constructor({ multiMaster, leader }: BatchDeps, { bucket, key, partition }: BatchKey, read: SuccessResult) {
    this.fetched = new FetchedKey(bucket, key)
    this.fetched.reset(read)
    this.isBlindRewrite = read.status === 'ok' && read.mayMissWrites === true
    this.#leader = leader
    this.#partition = partition
    this.#store = new OneKeyStore(this.fetched, multiMaster.clock.now())
  }

  /**
   * Runs a request, or the first commands of a pipeline. Returns `undefined` if the request must wait for the next batch,
   * as must all later ones. If it throws, the request has no effect.
   */
  run(request: KeyCommand): Execution | undefined {
    const { effects } = this.#leader
    let reply: Uint8Array | undefined
    let effect: Execution['effect']
    effects.hold()
    try {
      reply = isPipeline(request.command) ? this.#runEach(decodePipeline(request.command)) : this.#runAlone(request)
    } finally {
      effect = effects.release()
    }
    return reply && { reply, effect }
  }

  /** A request that is no pipeline may depend on versions, which only replicated writes have. */
  #runAlone(request: KeyCommand): Uint8Array | undefined {
    const reply = this.fetched.isWritten ? undefined : this.#runCommand(request)
    if (this.fetched.isWritten) this.#bytesLeft = 0
    return reply
  }

  #runEach(commands: readonly KeyCommand[]): Uint8Array | undefined {
    const replies: Uint8Array[] = []
    for (const command of commands) {
      // The error for siblings concerns a whole request, so the command must begin one.
      const reply = replies.length > 0 && this.#meetsSiblings(command) ? undefined : this.#runCommand(command)
      if (reply === undefined) break
      replies.push(reply)
    }
    return replies.length === 0 ? undefined : encodeReplies(replies)
  }

  #meetsSiblings({ modifies }: KeyCommand): boolean {
    const { isWritten, found } = this.fetched
    return modifies && !isWritten && found !== undefined && found.values.length > 1
  }

  #runCommand(command: KeyCommand): Uint8Array | undefined {
    if (this.#bytesLeft <= 0) return undefined
    if (this.#meetsSiblings(command))
      throw new RequestError(
        'CASKADE_BAD_REQUEST',
        'the key has siblings, and this command would use only one of them: merge them first, or replace them with SET',
      )
    const store = this.#store
    store.writtenBytes = 0
    const reply = this.#runOrRollBack(command.command)
    this.#bytesLeft = reply === undefined ? 0 : this.#bytesLeft - commandBytes - store.writtenBytes - reply.length
    if (this.isBlindRewrite && store.writtenBytes > 0) {
      const { value, found } = this.fetched
      this.isBlindRewrite =
        command.modifies && value !== undefined && Buffer.compare(value, found!.values[0]!.value) === 0
    }
    return reply
  }

  /** Returns `undefined` for a script that must run again later. */
  #runOrRollBack(command: Uint8Array): Uint8Array | undefined {
    const store = this.#store
    const run = (): Uint8Array => {
      const reply = this.#leader.runOnFetched(store, command, this.#partition)
      if (store.isPostponed) throw rollBack
      return reply
    }
    try {
      return this.#leader.effects.atomic(() => store.atomic(run))
    } catch (error) {
      if (error === rollBack) return undefined
      throw error
    }
  }
}
