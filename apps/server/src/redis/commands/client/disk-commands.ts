import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import type { Reply } from '../../command.js'
import type { DiskAdmin, Session } from '../../sessions/session.js'
import { failureReply } from './failure-reply.js'
import { wholeNumber } from './record-arguments.js'

const nodeAt = (args: CommandArguments, at: number): number =>
  wholeNumber(args, at, 'the number of a node', Number.MAX_SAFE_INTEGER)

/** Builds the handler of a command that replies with the JSON of what `run` resolves to. */
const jsonCommand =
  (name: string, run: (disks: DiskAdmin, args: CommandArguments) => unknown) =>
  async ({ node }: Session, args: CommandArguments): Promise<Reply> => {
    try {
      if (node.disks === undefined) throw new RangeError(`${name} must be sent to a node with a data directory`)
      const json = Buffer.from(JSON.stringify(await run(node.disks, args)))
      return (out) => out.bulkBytes(json)
    } catch (error) {
      return failureReply(node, name, error)
    }
  }

/** CASKADE.DISKUSAGE [node] */
export const diskUsage = jsonCommand('caskade.diskusage', ({ usage }, args) => {
  if (args.count > 2) throw new RangeError('syntax error, expected CASKADE.DISKUSAGE [node]')
  return usage.measure(args.count === 2 ? nodeAt(args, 1) : undefined)
})

/** CASKADE.COMPACT NODES | START node | STATUS node */
export const compact = jsonCommand('caskade.compact', ({ compaction }, args) =>
  args.is(1, 'nodes') ? compaction.nodes : compaction.request(nodeAt(args, 2), args.is(1, 'start')),
)
