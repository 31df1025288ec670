import { invariant } from '@caskade/engine/internal'
import { RequestError } from '../../../keyspace/request-error.js'
import type { LocalMember } from '../../member/local-member.js'
import type { MultiMaster } from '../multi-master.js'
import { type BatchDeps, CommandBatch } from './command-batch.js'
import { pauseBeforeRetry } from './conditional-leader.js'
import type { CommandRunner } from './conditional-run.js'
import type { ConditionalResult, ConditionalWrite } from './conditional-write-format.js'

interface ReadOnlyDeps extends BatchDeps {
  readonly localMember: Pick<LocalMember, 'runtime' | 'buckets' | 'partitionOf'>
  readonly multiMaster: Pick<MultiMaster, 'clock' | 'read'>
}

/** Runs scripts and EXECs that only read one multi-master key. They need no leader, but one read at the bucket's R. */
export class ReadOnlyCommands implements CommandRunner {
  readonly #deps: ReadOnlyDeps

  constructor(deps: ReadOnlyDeps) {
    this.#deps = deps
  }

  async run(request: ConditionalWrite, deadlineMs: number): Promise<ConditionalResult> {
    const { localMember, multiMaster } = this.#deps
    const { key } = request
    const partition = localMember.partitionOf(key, 0, key.length)
    for (let retries = 1; localMember.runtime.nowMs() < deadlineMs; retries++) {
      const bucket = localMember.buckets?.multiMasterOf(key)
      if (bucket === undefined) throw new RequestError('CASKADE_UNAVAILABLE', "the key's bucket was deleted: try again")
      const read = await multiMaster.read(bucket, key, {}, deadlineMs)
      const batch = new CommandBatch(this.#deps, { bucket, key, partition }, read)
      const execution = batch.run(request)
      invariant(!batch.fetched.isWritten, 'a command that runs without a leader writes nothing')
      execution?.effect?.()
      if (execution !== undefined) return { reply: execution.reply, written: undefined }
      await pauseBeforeRetry(localMember.runtime, retries)
    }
    throw new RequestError('CASKADE_UNAVAILABLE', 'the command was not run, because the node was too busy: try again')
  }
}
