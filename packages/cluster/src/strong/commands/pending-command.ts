import { OwnedMemory, ownedCopy, ownedTogetherMax, SliceCopier } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import { ByteRange } from '../../wire/byte-range.js'
import type { TransactionRecord } from '../journal/locks.js'
import { type Command, type EncodedCommand, noBytes } from './command.js'
import type { ForwardedCommand } from './command-format.js'

const replyMemory = new OwnedMemory()
const copier = new SliceCopier()

/** A command for a partition that this node leads. One object serves many of them, one after another. */
export class PendingCommand {
  from: MemberNumber = 0
  id = 0
  partition = 0
  isStep = false
  client = 0
  deadlineMs: number = Number.POSITIVE_INFINITY
  /** Until then the command waits for locks: half of the time, so that its client hears before the deadline that nothing has happened. */
  heldUntilMs: number = Number.POSITIVE_INFINITY
  /** Set if the command was submitted on this node. */
  command: Command | undefined
  /** The encoded command, kept until it has run for the last time. */
  readonly body: ByteRange = new ByteRange()
  /** The reply of the last run, kept until the entry is committed. */
  readonly reply: ByteRange = new ByteRange()
  effect: (() => void) | undefined
  /** The lock that last blocked the command. */
  lock: TransactionRecord | undefined
  /** A command that has waited keeps its place, even in a full queue. */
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

  /** The bytes are valid until the next command runs. */
  borrowReply({ bytes, start, end }: EncodedCommand): void {
    this.reply.set(bytes, start, end)
    this.#isReplyBorrowed = true
  }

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
