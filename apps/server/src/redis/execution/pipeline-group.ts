import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { mayGroup } from '../collections/write-group.js'
import { type Command, findCommand } from '../command.js'
import type { CommandContext } from '../command-context.js'
import { addRunTime, runInDatabase } from '../host/body-run.js'
import type { ReplyWriter } from '../reply-writer.js'
import { scriptIn } from '../scripts/undeclared-keys.js'
import { commandRefusal } from '../sessions/command-refusal.js'
import { fastPath, mayTake } from '../sessions/fast-paths.js'
import type { RespNode, Session } from '../sessions/session.js'
import { loadCommand } from './command-loading.js'

/** A batch of commands that were received together on one connection. */
export interface Pipeline {
  readonly args: readonly CommandArguments[]
  /** The command table entry for each command's name. */
  readonly commands: readonly (Command | undefined)[]
  readonly count: number
  /** The session's features that may forbid a fast path. See `featuresOf`. */
  readonly features: number
  /**
   * Whether coalescing this batch's writes in a `WriteGroup` has failed or is off. If so, the remaining commands run
   * individually.
   */
  hasFailedGroup: boolean
}

/** A sequence of commands with coalesced writes (a `WriteGroup`) ends once its replies exceed this size. */
const replyBytesMax = 64 << 10
/** A group of scripts ends once it has run this long, which bounds the work that a rollback wastes. */
const scriptsMsMax = 2

/** Whether the command is EVAL or EVALSHA, which form groups of their own. */
const isWritingScript = (command: Command | undefined): command is Command => command?.script?.writes === true

/** Whether the command may be part of a `PipelineGroup`. */
export const isGroupable = (command: Command | undefined): command is Command =>
  command?.joinsGroup === true || isWritingScript(command)

type Accepts = (command: Command, args: CommandArguments) => boolean

/**
 * Runs adjacent collection commands, or adjacent scripts, of a pipeline in one `WriteGroup`, which coalesces their
 * writes. `runGroup` and `submitGroup` use it.
 *
 * If a collection command throws, the group ends before that command. If a script throws or writing the group fails, all
 * its commands and replies are discarded. In both cases the caller then runs the affected commands individually, so that
 * the error becomes the reply of the command that causes it.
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
  #startedMs = 0
  #hits = 0
  #misses = 0

  /**
   * Whether to try coalescing the writes of the commands from index `first` on. The command at `first` must be
   * `isGroupable`.
   */
  static mayBegin(session: Session, pipeline: Pipeline, first: number): boolean {
    if (first + 1 >= pipeline.count || pipeline.hasFailedGroup) return false
    const next = findCommand(session.node, pipeline.args[first + 1]!)
    return isWritingScript(pipeline.commands[first])
      ? isWritingScript(next) && mayTake(fastPath.scriptGroup, pipeline.features)
      : next?.joinsGroup === true && mayTake(fastPath.writeGroup, pipeline.features)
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
    accepts?: Accepts,
  ): boolean {
    const { node } = session
    const { group } = node.collections
    const { length } = out
    this.count = this.writes = 0
    pipeline.hasFailedGroup = !mayGroup(node, context.store)
    if (pipeline.hasFailedGroup) return false
    const { keyspaceHits, keyspaceMisses } = node.counters
    this.#startedMs = node.lastMonotonicMs
    group.begin()
    try {
      if (isWritingScript(pipeline.commands[first])) {
        const run = (): void => this.#runScripts(session, context, pipeline, first, countMax, out, accepts)
        node.effects.atomic(() => context.store.atomic(run))
      } else this.#runCommands(session, context, pipeline, first, countMax, out, accepts)
      this.#hits = node.counters.keyspaceHits - keyspaceHits
      this.#misses = node.counters.keyspaceMisses - keyspaceMisses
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

  #runCommands(
    session: Session,
    context: CommandContext,
    pipeline: Pipeline,
    first: number,
    countMax: number,
    out: ReplyWriter,
    accepts?: Accepts,
  ): void {
    const { node } = session
    const { group } = node.collections
    const endMax = out.length + replyBytesMax
    for (let i = first; i < pipeline.count && this.count < countMax; i++) {
      const args = pipeline.args[i]!
      const command = findCommand(node, args)
      if (command?.joinsGroup !== true || commandRefusal(session, command, args, false) !== undefined) break
      if (accepts?.(command, args) === false || !this.#runOne(session, context, command, args, out)) break
      // End the group after a write to a key on which a client is blocked, because that client must get its element
      // before the next command runs.
      if (group.isFull || out.length > endMax || node.waiters.hasReadyKeys) break
    }
    if (this.writes > 0) context.store.atomic(group.write)
  }

  /** Call it inside `atomic`, because scripts also write directly. */
  #runScripts(
    session: Session,
    context: CommandContext,
    pipeline: Pipeline,
    first: number,
    countMax: number,
    out: ReplyWriter,
    accepts?: Accepts,
  ): void {
    const { node, user, database } = session
    const { group } = node.collections
    const endMax = out.length + replyBytesMax
    for (let i = first; i < pipeline.count && this.count < countMax && node.scripts.scheduler.allowsGroup; i++) {
      const args = pipeline.args[i]!
      const command = pipeline.commands[i]
      if (!isWritingScript(command) || commandRefusal(session, command, args, false) !== undefined) break
      // A script that is not cached must first be fetched from the other nodes, or be sent to them.
      if (scriptIn(node, command, args) === undefined || accepts?.(command, args) === false) break
      node.scripts.caller = user
      runInDatabase(node, command, context, database, args, out)
      group.endScript()
      const ranMs = this.#add(node, command, out) - this.#startedMs
      if (ranMs > scriptsMsMax || out.length > endMax || node.waiters.hasReadyKeys) break
    }
    group.write()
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
    const { keyspaceHits, keyspaceMisses } = node.counters
    if (loader?.isNeeded === true) {
      if (loadCommand(loader, command, database, args) !== undefined) return false
      loads.begin(loader)
    }
    try {
      runInDatabase(node, command, context, database, args, out)
    } catch {
      out.length = length
      Object.assign(node.counters, { keyspaceHits, keyspaceMisses })
      return false
    } finally {
      void loads.end()
    }
    this.#add(node, command, out)
    return true
  }

  /** Records a command that has just run, and returns the time. */
  #add(node: RespNode, command: Command, out: ReplyWriter): number {
    const nowMs = node.monotonic()
    if (command.isWrite) this.writes++
    this.commands[this.count] = command
    this.ends[this.count] = out.length
    this.endMs[this.count++] = nowMs
    return nowMs
  }

  /**
   * Records statistics for the commands whose writes were just coalesced. Call once it is certain
   * that they will not run again on this node. The time of the coalesced write counts towards the last command.
   */
  account({ node }: Session): void {
    const { count, commands } = this
    this.endMs[count - 1] = node.monotonic()
    node.lastMonotonicMs = this.#startedMs
    for (let i = 0; i < count; i++) addRunTime(node, commands[i]!, node.lastMonotonicMs, this.endMs[i])
    node.counters.keyspaceHits += this.#hits
    node.counters.keyspaceMisses += this.#misses
  }
}

const group = new PipelineGroup()

/**
 * Runs adjacent collection commands or scripts of a pipeline on a standalone node, coalescing their writes. Returns
 * `undefined` if no command has run.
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
