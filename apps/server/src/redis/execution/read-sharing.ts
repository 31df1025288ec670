import type { EncodedCommand, ReadSharing } from '@caskade/cluster/internal'
import { CommandArguments } from '../../keyspace/command-arguments.js'
import { commandKind, isRedisCommand, readRedisCommand } from '../../keyspace/forwarded-command-format.js'
import { type Command, findCommand } from '../command.js'
import { anyResult } from '../commands/collections/specs.js'
import { sampleKey } from '../host/body-run.js'
import type { RespNode } from '../sessions/session.js'

/** The replies that count as a keyspace miss: null, 0, and an empty string or collection. */
const emptyReplies = new Set(['$-1', '*-1', '_', ':0', '$0', '*0', '%0', '~0'])
const emptyReplyBytesMax = '$0\r\n\r\n'.length

const isEmpty = ({ bytes, start, end }: EncodedCommand): boolean =>
  end - start <= emptyReplyBytesMax && emptyReplies.has(String.fromCharCode(...bytes.subarray(start, end)).trimEnd())

/** Whether two executions at the same moment are sure to have the same reply. */
const isRepeatable = ({ isPlainRead, blocking, tips }: Command): boolean =>
  isPlainRead && blocking === undefined && tips?.split(' ').includes(anyResult) !== true

/**
 * Selects the forwarded reads that may share a reply, and counts shared Redis commands in this node's statistics, because
 * their leader never sees them.
 *
 * The ports check each request's permissions before they submit it. The encoded command has all else that the reply
 * depends on, such as the database and the RESP version.
 */
export function readSharing(node: RespNode): Required<ReadSharing> {
  const args = new CommandArguments()
  return {
    accepts(encoded) {
      // Each read of a missing key must publish its own `keymiss` event.
      if (node.notifications.wants('m')) return false
      if (!isRedisCommand(encoded)) return encoded.bytes[encoded.start] === commandKind.reads
      readRedisCommand(encoded.bytes, args, encoded.start)
      const command = findCommand(node, args)
      return command !== undefined && isRepeatable(command)
    },
    onShared(encoded, reply, count) {
      if (!isRedisCommand(encoded)) return
      const { statistics, counters, traffic } = node
      const database = readRedisCommand(encoded.bytes, args, encoded.start)
      const command = findCommand(node, args)!
      statistics.add(command.number, 0, count)
      if (isEmpty(reply)) counters.keyspaceMisses += count
      else counters.keyspaceHits += count
      if (database !== 0 || !traffic.isWatched) return
      for (let i = 0; i < count; i++) if (traffic.shouldSample()) sampleKey(node, command, args)
    },
  }
}
