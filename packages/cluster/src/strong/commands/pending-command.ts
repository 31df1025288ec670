import { OwnedMemory, ownedCopy, ownedTogetherMax, SliceCopier } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { ByteRange } from '../../wire/byte-range.js'
import type { TransactionRecord } from '../journal/locks.js'
import { type Command, type EncodedCommand, noBytes } from './command.js'
import type { ForwardedCommand } from './command-format.js'

const replyMemory = new OwnedMemory()
const copier = new SliceCopier()

/** A command that is waiting or running in a partition that this node leads. The objects are pooled and reused. */
export class PendingCommand {
  from: MemberNumber = 0
  id = 0
  partition = 0
  isStep = false
  client = 0
  deadlineMs: number = Number.POSITIVE_INFINITY
  /**
   * The time until which the command may wait for locks: half of its timeout, so that the client learns before the
   * deadline that the command has not run.
   */
  heldUntilMs: number = Number.POSITIVE_INFINITY
  /** The original command, if it was submitted on this node. */
  command: Command | undefined
  /** The encoded command, kept until it has run for the last time. */
  readonly body: ByteRange = new ByteRange()
  /** The reply from the command's last execution, kept until its journal entry is committed. */
  readonly reply: ByteRange = new ByteRange()
  effect: (() => void) | undefined
  /** The lock that last blocked the command. */
  lock: TransactionRecord | undefined
  /** Whether the command has waited before. If so, it is requeued even if the queue is full. */
  hasWaited = false
  #isReplyBorrowed = false

  begin(from: MemberNumber, source: Command | ForwardedCommand, nowMs: number, deadlineMs: number): void {
    this.from = from
    this.id = source.id
    this.partition = source.partition
    this.isStep = source.isStep
    this.client = source.client
    this.deadlineMs = deadlineMs
    this.heldUntilMs = (nowMs + deadlineMs) / 2
    this.body.set(source.bytes, source.start, source.end)
  }

  /**
   * Sets the reply without copying it. The bytes are valid only until the next command runs, so call `keepReply` to
   * retain them.
   */
  borrowReply({ bytes, start, end }: EncodedCommand): void {
    this.reply.set(bytes, start, end)
    this.#isReplyBorrowed = true
  }

  /** Copies a borrowed reply into memory that stays valid. */
  keepReply(): void {
    if (!this.#isReplyBorrowed) return
    this.#isReplyBorrowed = false
    const { bytes, start, end, length } = this.reply
    if (length > ownedTogetherMax) return void this.reply.set(ownedCopy(bytes, start, end))
    const at = replyMemory.reserve(length)
    copier.copy(bytes, start, end, replyMemory.bytes, replyMemory.view, at)
    this.reply.set(replyMemory.bytes, at, at + length)
  }

  dropReply(): void {
    this.reply.set(noBytes)
    this.#isReplyBorrowed = false
  }

  /** Resets the object after the command has been answered. */
  clear(): void {
    this.body.set(noBytes)
    this.dropReply()
    this.command = undefined
    this.effect = undefined
    this.lock = undefined
    this.hasWaited = false
  }
}
