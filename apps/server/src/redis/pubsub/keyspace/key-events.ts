import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import type { KeyAccess } from '../../../keyspace/key-view.js'
import type { Command } from '../../command.js'

/**
 * A keyspace event. `letter` is its class in `notify-keyspace-events`. `key` includes the database prefix, and is
 * decoded as latin1.
 */
export type KeyEvent = readonly [letter: string, name: string, key: string]

export interface EventCause {
  readonly command: Command
  readonly args: CommandArguments
}

/**
 * Converts a command's key accesses to the keyspace events that Redis would emit. If no Redis command caused the
 * accesses (`cause` is `undefined`), puts are treated as SET and deletions as DEL.
 */
export function keyEvents(accesses: readonly KeyAccess[], cause: EventCause | undefined): KeyEvent[] {
  const event = cause?.command.event
  const isRead = cause?.command.isWrite === false || cause?.command.notifiesMiss === true
  if (event === 'restore') return restoreEvents(accesses)
  const events: KeyEvent[] = []
  for (const [i, access] of accesses.entries()) {
    const { key, kind } = access
    if (kind === 'create') events.push(['n', 'new', key])
    if (kind === 'miss') {
      if (isRead) events.push(['m', 'keymiss', key])
    } else if (cause?.command.emitsOwnEvents === true) {
      if (access.event !== undefined) events.push([...access.event, key])
    } else if (event === 'rename' || event === 'move') {
      // The put of the new key immediately precedes the deletion of the old key.
      if (kind === 'delete') events.push(['g', `${event}_from`, key], ['g', `${event}_to`, accesses[i - 1]!.key])
    } else if (kind === 'delete') events.push(['g', 'del', key])
    else events.push(...putEvents(cause, access))
  }
  return events
}

/**
 * Returns the events for RESTORE, which reflect only the net result of the commands that it runs internally. An expiry
 * time in the past leaves the key deleted.
 */
function restoreEvents(accesses: readonly KeyAccess[]): KeyEvent[] {
  const writes = accesses.filter(({ kind }) => kind !== 'miss' && kind !== 'event')
  const last = writes.at(-1)
  if (last === undefined) return []
  if (last.kind === 'delete') return writes[0]!.kind === 'delete' ? [['g', 'del', last.key]] : []
  const created: KeyEvent[] = writes.some(({ kind }) => kind === 'create') ? [['n', 'new', last.key]] : []
  return [...created, ['g', 'restore', last.key]]
}

function putEvents(cause: EventCause | undefined, { key, expiresAt }: KeyAccess): KeyEvent[] {
  const event = cause?.command.event
  if (event === 'expire') return [['g', expiresAt === 0 ? 'persist' : event, key]]
  if (event !== undefined) return [[event === 'copy_to' ? 'g' : '$', event, key]]
  const set: KeyEvent = ['$', 'set', key]
  return expiresAt === 0 || cause?.command.keepsExpiry?.(cause.args) ? [set] : [set, ['g', 'expire', key]]
}
