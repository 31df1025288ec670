import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { mayGroup } from '../collections/write-group.js'
import { type Command, findCommand } from '../command.js'
import type { CommandContext } from '../command-context.js'
import { addRunTime, runInDatabase } from '../host/body-run.js'
import type { ReplyWriter } from '../reply-writer.js'
import { commandRefusal } from '../sessions/command-refusal.js'
import { fastPath, mayTake } from '../sessions/fast-paths.js'
import type { Session } from '../sessions/session.js'
import { loadCommand } from './command-loading.js'

/** A batch of commands that were received together on one connection. */
export interface Pipeline {
  readonly args: readonly CommandArguments[]
  readonly count: number
  /** The session's features that may forbid a fast path. See `featuresOf`. */
  readonly features: number
  /**
   * Whether coalescing this batch's writes in a `WriteGroup` has failed. If so, the remaining commands run
   * individually.
   */
  hasFailedGroup: boolean
}

/** A sequence of commands with coalesced writes (a `WriteGroup`) ends once its replies exceed this size. */
const replyBytesMax = 64 << 10

/**
 * Runs adjacent collection commands of a pipeline in one `WriteGroup`, which coalesces their writes. `runGroup` and
 * `submitGroup` use it.
 *
 * If a command throws, the group ends before that command. If writing the group fails, all its commands and replies are
 * discarded. In both cases the caller then runs the affected commands individually, so that the error becomes the reply
 * of the command that causes it.
 */
export class PipelineGroup {
  /** Number of commands that have run in the group. The arrays below are reused, and may be longer. */
  count = 0
  writes = 0
  readonly commands: Command[] = []
  /** The offset in `out` at which each command's reply ends. */
  readonly ends: number[] = []
  /** The monotonic time at which each command ended. */
  readonly endMs: number[] = []
  #hits = 0
  #misses = 0

  /**
   * Whether to try coalescing the writes of the commands from index `first` on. The command at `first` must have
   * `joinsGroup`.
   */
  static mayBegin(session: Session, pipeline: Pipeline, first: number): boolean {
    if (first + 1 >= pipeline.count || pipeline.hasFailedGroup) return false
    if (!mayTake(fastPath.writeGroup, pipeline.features)) return false
    return findCommand(session.node, pipeline.args[first + 1]!)?.joinsGroup === true
  }

  /**
   * Runs up to `countMax` commands from index `first`, as long as `accepts` allows them, and writes their changes.
   * Returns false if no command has run.
   */
  run(
    session: Session,
    context: CommandContext,
    pipeline: Pipeline,
    first: number,
    countMax: number,
    out: ReplyWriter,
    accepts?: (command: Command, args: CommandArguments) => boolean,
  ): boolean {
    const { node } = session
    const { group } = node.collections
    const { length } = out
    this.count = this.writes = 0
    if (!mayGroup(node, context.store)) return false
    const { keyspaceHits, keyspaceMisses } = node.counters
    group.begin()
    try {
      for (let i = first; i < pipeline.count && this.count < countMax; i++) {
        const args = pipeline.args[i]!
        const command = findCommand(node, args)
        if (command?.joinsGroup !== true || commandRefusal(session, command, args, false) !== undefined) break
        if (accepts?.(command, args) === false || !this.#runOne(session, context, command, args, out)) break
        this.#hits = node.counters.keyspaceHits - keyspaceHits
        this.#misses = node.counters.keyspaceMisses - keyspaceMisses
        // End the group after a write to a key on which a client is blocked, because that client must get its element
        // before the next command runs.
        if (group.isFull || out.length - length > replyBytesMax || node.waiters.hasReadyKeys) break
      }
      if (this.writes > 0) context.store.atomic(group.write)
    } catch {
      out.length = length
      this.count = 0
      pipeline.hasFailedGroup = true
    } finally {
      group.end()
      node.counters.keyspaceHits = keyspaceHits
      node.counters.keyspaceMisses = keyspaceMisses
    }
    return this.count > 0
  }

  #runOne(
    session: Session,
    context: CommandContext,
    command: Command,
    args: CommandArguments,
    out: ReplyWriter,
  ): boolean {
    const { node, database } = session
    const { loads } = node.collections.cache
    const { loader } = context.store
    const { length } = out
    if (loader?.isNeeded === true) {
      if (loadCommand(loader, command, database, args) !== undefined) return false
      loads.begin(loader)
    }
    try {
      runInDatabase(node, command, context, database, args, out)
    } catch {
      out.length = length
      return false
    } finally {
      void loads.end()
    }
    if (command.isWrite) this.writes++
    this.commands[this.count] = command
    this.ends[this.count] = out.length
    this.endMs[this.count++] = node.monotonic()
    return true
  }

  /**
   * Records statistics for the commands whose writes were just coalesced. Call once it is certain
   * that they will not run again on this node. The time of the coalesced write counts towards the last command.
   */
  account({ node }: Session): void {
    const { count, commands } = this
    this.endMs[count - 1] = node.monotonic()
    for (let i = 0; i < count; i++) addRunTime(node, commands[i]!, node.lastMonotonicMs, this.endMs[i])
    node.counters.keyspaceHits += this.#hits
    node.counters.keyspaceMisses += this.#misses
  }
}

const group = new PipelineGroup()

/**
 * Runs adjacent collection commands of a pipeline on a standalone node, coalescing their writes. Returns `undefined` if
 * no command has run.
 */
export function runGroup(
  session: Session,
  pipeline: Pipeline,
  first: number,
  out: ReplyWriter,
): PipelineGroup | undefined {
  const { node } = session
  if (!PipelineGroup.mayBegin(session, pipeline, first)) return undefined
  if (!group.run(session, node, pipeline, first, pipeline.count, out)) return undefined
  group.account(session)
  for (let i = 0; i < group.count; i++) session.recordCommand(group.commands[i]!, pipeline.args[first + i]!)
  session.wrote ||= group.writes > 0
  if (node.waiters.hasReadyKeys) node.waiters.serveReadyKeys()
  return group
}
