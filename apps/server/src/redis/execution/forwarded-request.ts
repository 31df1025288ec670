import { CommandArguments } from '../../keyspace/command-arguments.js'
import {
  commandKind,
  decodeLaneCommand,
  decodeReads,
  decodeTransaction,
  hasUserFlag,
  readRedisCommand,
} from '../../keyspace/forwarded-command-format.js'
import { keyName } from '../../keyspace/keys.js'
import { findCommand, type QueuedCommand } from '../command.js'
import { lockedKeys } from '../command-request.js'
import type { CommandHost } from '../host/command-host.js'
import { isForwarded } from '../host/leader-listing.js'

export interface ForwardedRequest {
  readonly commands: readonly QueuedCommand[]
  readonly watched: readonly string[]
}

/**
 * Decodes a Redis command or EXEC that was forwarded to a leader. Returns `undefined` for other kinds of request, and
 * for commands that only a leader can run.
 */
export function forwardedRequest(node: CommandHost, bytes: Uint8Array): ForwardedRequest | undefined {
  if (bytes[0] === commandKind.inLane) return forwardedRequest(node, decodeLaneCommand(bytes).command)
  const isExec = bytes[0] === commandKind.transaction
  if (!isExec && bytes[0] !== commandKind.redis2 && bytes[0] !== commandKind.redis3) return undefined
  const { watched, commands: encoded } = isExec ? decodeTransaction(bytes) : { watched: [], commands: [bytes] }
  const commands: QueuedCommand[] = []
  for (const each of encoded) {
    const args = new CommandArguments()
    const database = readRedisCommand(each, args) & ~hasUserFlag
    const command = findCommand(node, args)
    if (command === undefined || !isForwarded(node, command)) return undefined
    // The replies of CASKADE.READ and CASKADE.WRITE (which have a `recordSpec`) contain record versions, and a worker
    // thread cannot know those that the leader assigns to writes. A read of one key is not worth the thread.
    if (command.recordSpec !== undefined && (isExec || command.isWrite || args.count === -command.arity))
      return undefined
    commands.push({ command, args, database })
  }
  return { commands, watched: watched.map(({ key }) => keyName(key)) }
}

/**
 * Returns the keys that a forwarded request declares, or `undefined` if the request cannot be offloaded to a worker
 * thread. Implements `LargeRunner.keysOf`.
 */
export function forwardedKeys(node: CommandHost, bytes: Uint8Array): Uint8Array[] | undefined {
  if (bytes[0] === commandKind.reads) return decodeReads(bytes).keys
  const request = forwardedRequest(node, bytes)
  return request && lockedKeys(request.commands, request.watched).map(({ key }) => key)
}
