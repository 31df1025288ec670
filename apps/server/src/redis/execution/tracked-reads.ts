import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { findCommand, type QueuedCommand } from '../command.js'
import { commandRefusal } from '../sessions/command-refusal.js'
import type { Session } from '../sessions/session.js'
import { isCacheable } from '../tracking/command-keys.js'
import type { Pipeline } from './pipeline-group.js'

/*
 * In a cluster, a tracking client's read waits until the leaders watch its keys. The connection calls these functions
 * before it submits a command.
 */

/** Returns the command, unless it will be rejected. */
function accepted(session: Session, args: CommandArguments): QueuedCommand | undefined {
  const command = findCommand(session.node, args)
  if (command === undefined || commandRefusal(session, command, args, false) !== undefined) return undefined
  return { command, args, database: session.database }
}

/** Whether the command must wait for `subscribeAhead`. */
export function needsSubscription(session: Session, args: CommandArguments): boolean {
  const { tracking, node } = session
  const next = tracking!.hasWaited || !tracking!.tracksReads ? undefined : accepted(session, args)
  return next !== undefined && tracking!.keysToTrack(next).some((key) => node.tracking.needsSubscription(key))
}

/**
 * Subscribes to the keys of command `first`, and of the reads that follow it directly, so that a pipeline waits only
 * once. Call it only if no command is in flight, because an earlier write would cause a needless invalidation.
 */
export function subscribeAhead(session: Session, pipeline: Pipeline, first: number): Promise<unknown> {
  const { tracking, node } = session
  const requests = new Set<Promise<void> | undefined>()
  for (let i = first; i < pipeline.count; i++) {
    const next = accepted(session, pipeline.args[i]!)
    if (next === undefined || (i > first && !isCacheable(next))) break
    for (const key of tracking!.keysToTrack(next)) requests.add(node.tracking.subscribe(key))
    if (tracking!.isReversed || !isCacheable(next)) break
  }
  tracking!.hasWaited = true
  return Promise.all(requests)
}
