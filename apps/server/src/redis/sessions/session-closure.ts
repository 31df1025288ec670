import { until } from '@caskade/engine/internal'
import type { Closure } from '../../backup/closure-policy.js'
import type { Command } from '../command.js'
import type { RespNode, Session } from './session.js'

/* What Redis connections may do while their node is closed. See `ClosureGate`. */

/** The commands that use no records, besides those with the flag `loading`, which Redis allows while it loads. */
const statusCommands =
  /^(?:asking|script\|kill|cluster\|(?:info|myid|nodes|keyslot)|caskade\.(?:hello|diskusage|loading\|\w+|index\|list|history\|status))$/

const isStatus = ({ flagNames, fullName }: Command): boolean =>
  fullName !== 'exec' && (flagNames.includes('loading') || statusCommands.test(fullName))

const superseded: Omit<Closure, 'id'> = {
  reason: 'this connection belongs to a restore or import that does not own the database',
  allowsReads: false,
}

/** The reply names its code, so that `@caskade/client` of any release reports it. */
const replyOf = ({ reason }: Omit<Closure, 'id'>): string => `LOADING CASKADE_UNAVAILABLE ${reason}`

/** Returns the error reply if the command must not run. Call it only if the session's `loadingId` is not the gate's. */
export function closureRefusal(session: Session, command: Command): string | undefined {
  // A script's commands run for a client that has been checked, possibly at another node.
  if (session.id === 0) return undefined
  const closure = session.loadingId === undefined ? session.node.gate.closure! : superseded
  const isRefused = (each: Command) => !isStatus(each) && (each.isWrite || !closure.allowsReads)
  const commands = command.name === 'exec' ? (session.transaction?.queue ?? []).map((each) => each.command) : [command]
  return commands.some(isRefused) ? replyOf(closure) : undefined
}

/**
 * The Redis ports' `ClosureListener`. Blocked clients get the refusal. Other running commands may end within `graceMs`.
 * After that their connections are closed, because the outcome is unknown.
 */
export async function endRunningCommands({ sessions, gate, router }: RespNode, graceMs: number): Promise<void> {
  const busy = new Set<Session>()
  for (const session of sessions.values()) {
    const { waiter, lastCommand } = session
    if (session.loadingId === gate.id || lastCommand === undefined || isStatus(lastCommand)) continue
    const refusal = waiter && closureRefusal(session, lastCommand)
    if (waiter === undefined) busy.add(session)
    else if (refusal !== undefined) waiter.end(Buffer.from(`-${refusal}\r\n`))
  }
  await until(router.runtime, { timeoutMs: graceMs, everyMs: 5 }, () => {
    for (const session of busy) if (session.closed || session.link.stats().isReading) busy.delete(session)
    return busy.size === 0
  })
  for (const { link } of busy) link.kill()
}
