import { sameSlices } from '@caskade/engine'
import type { Command, EncodedCommand } from './command.js'

/** Decides which reads may be shared, and is told of those that were. See `SharedReads`. */
export interface ReadSharing {
  /**
   * Whether identical copies of this command, which does not write, may all get the reply of one execution. Called only
   * once a second copy has been submitted.
   */
  accepts(command: EncodedCommand): boolean
  /** Reports that `count` copies of the command have got `reply` without running. */
  onShared?(command: EncodedCommand, reply: EncodedCommand, count: number): void
}

/** Stands for the waiting reads of every group that has none, so that an ordinary read touches no map of its own. */
const noneJoined = new Map<number, Command[]>()

/** A read that is forwarded as usual, and the identical reads that wait for a reply instead of being sent. */
class Group {
  forwarded: Command | undefined
  /** The result of `ReadSharing.accepts` for the forwarded read, once it was needed. */
  isAccepted: boolean | undefined
  /** The waiting reads of each client, oldest first. No list is empty. */
  joined = noneJoined

  begin(read: Command | undefined): void {
    this.forwarded = read
    this.isAccepted = undefined
  }
}

/** A power of two, well above the usual number of commands in flight. */
const counterCount = 8192
const counterOf = (client: number, partition: number): number => (client * 1031 + partition) & (counterCount - 1)
const noReads: readonly Command[] = []

/**
 * Lets identical reads share one forwarded command, so that a hot key costs its leader one read per node and round trip.
 * Each partition has one group at a time. `CommandRouter` reports every client command here. The rules are described in
 * docs/internals/cluster/strong.md#shared-reads.
 */
export class SharedReads {
  policy: ReadSharing | undefined
  /** Number of reads that have got the reply of another one. */
  count = 0
  /** Puts a read into its partition's queue, in submission order. */
  readonly #queue: (read: Command) => void
  /** The group of each partition. The objects are reused. */
  readonly #groups: Group[] = []
  /** Number of groups in which reads may be waiting. */
  #joinedCount = 0
  /**
   * The number of unanswered commands, by a hash of their client and partition. A collision only prevents sharing, and
   * a `Map` would slow down every command.
   */
  readonly #unanswered = new Uint32Array(counterCount)

  constructor(queue: (read: Command) => void) {
    this.#queue = queue
  }

  /** The reads that wait for the reply of another one. */
  get waiting(): Command[] {
    return this.#joinedGroups.flatMap(({ joined }) => [...joined.values()].flat())
  }

  get #joinedGroups(): Group[] {
    return this.#joinedCount === 0 ? [] : this.#groups.filter(({ joined }) => joined !== noneJoined)
  }

  /** Counts a new command, which `end` must later be called for. */
  add({ client, partition }: Command): void {
    this.#unanswered[counterOf(client, partition)]!++
  }

  /**
   * Call it before a new command is queued for another node. Returns true if the command now waits for the reply of an
   * identical read, and so must not be queued.
   */
  tryJoin(command: Command): boolean {
    if (this.policy === undefined || command.isStep) return false
    const group = this.#groups[command.partition] ?? this.#newGroup(command.partition)
    const { forwarded, joined } = group
    if (forwarded === undefined) {
      if (!command.writes && this.#hasOnly(command, 1)) group.begin(command)
      return false
    }
    if (!this.#mayJoin(command, forwarded, group)) {
      // A client's later command must not overtake its waiting reads, so those are forwarded ahead of it.
      if (joined.size > 0 && command.client !== 0) this.#releaseClient(group, command.client)
      return false
    }
    const reads = joined.get(command.client)
    if (reads !== undefined) reads.push(command)
    else if (joined !== noneJoined) joined.set(command.client, [command])
    else {
      group.joined = new Map([[command.client, [command]]])
      this.#joinedCount++
    }
    return true
  }

  #newGroup(partition: number): Group {
    while (this.#groups.length <= partition) this.#groups.push(new Group())
    return this.#groups[partition]!
  }

  #mayJoin(command: Command, forwarded: Command, group: Group): boolean {
    const { bytes, start, end, client } = command
    if (command.writes || !sameSlices(bytes, start, end, forwarded.bytes, forwarded.start, forwarded.end)) return false
    // The leader orders only the commands of one client, so the shared read could overtake any other command of this one.
    if (!group.joined.has(client) && !this.#hasOnly(command, client === forwarded.client ? 2 : 1)) return false
    group.isAccepted ??= this.policy!.accepts(command)
    return group.isAccepted
  }

  /** Whether the command's client needs no order, or has only `count` unanswered commands in the partition. */
  #hasOnly({ client, partition }: Command, count: number): boolean {
    return client === 0 || this.#unanswered[counterOf(client, partition)] === count
  }

  /**
   * Call it for each answered command, with its reply unless it has failed. Returns the reads that get the same reply.
   * A failure is not shared, because it may be due to the deadline or the other commands of one client.
   */
  end(command: Command, reply: EncodedCommand | undefined): readonly Command[] {
    this.#unanswered[counterOf(command.client, command.partition)]!--
    const group = this.#groups[command.partition]
    if (group?.forwarded !== command) return noReads
    if (reply === undefined || group.joined.size === 0) {
      this.#release(group)
      return noReads
    }
    // A read that arrived after the command had left may have to see a newer write, so it waits for the next reply.
    const served = this.#take(group, ({ id }) => id <= command.sentAfterId)
    this.#forwardNext(group)
    this.count += served.length
    if (served.length > 0) this.policy!.onShared?.(command, reply, served.length)
    return served
  }

  /** Forwards one of the waiting reads on behalf of them all. */
  #forwardNext(group: Group): void {
    const [first] = group.joined
    if (first === undefined) return void this.#release(group)
    const [client, reads] = first
    const next = reads.shift()!
    if (reads.length === 0) group.joined.delete(client)
    group.begin(next)
    this.#queue(next)
  }

  /** Removes and returns the waiting reads whose deadlines have passed. */
  takeExpired(nowMs: number): Command[] {
    return this.#joinedGroups.flatMap((group) => this.#take(group, ({ deadlineMs }) => deadlineMs <= nowMs))
  }

  #take({ joined }: Group, isTaken: (read: Command) => boolean): Command[] {
    const taken: Command[] = []
    for (const [client, reads] of joined) {
      let kept = 0
      for (const read of reads)
        if (isTaken(read)) taken.push(read)
        else reads[kept++] = read
      if (kept === 0) joined.delete(client)
      else reads.length = kept
    }
    return taken
  }

  /** Ends the sharing in the selected partitions, and queues their waiting reads as ordinary commands. */
  releaseWhere(isSelected: (partition: number) => boolean): void {
    for (const [partition, group] of this.#groups.entries())
      if (group.forwarded !== undefined && isSelected(partition)) this.#release(group)
  }

  #release(group: Group): void {
    group.begin(undefined)
    if (group.joined === noneJoined) return
    const reads = this.#take(group, () => true)
    group.joined = noneJoined
    this.#joinedCount--
    // In submission order, each read is appended to the queue instead of being inserted into it.
    for (const read of reads.sort((a, b) => a.id - b.id)) this.#queue(read)
  }

  #releaseClient({ joined }: Group, client: number): void {
    for (const read of joined.get(client) ?? noReads) this.#queue(read)
    joined.delete(client)
  }
}
