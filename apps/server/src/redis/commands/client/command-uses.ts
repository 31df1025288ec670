import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { readInteger } from '../../integer-text.js'
import type { Session } from '../../sessions/session.js'
import { historyChange, keyRight, like, needs, noUses, type Use, valuesShown } from '../../uses.js'
import { argumentsPerOperation, field, writeTail } from './record-arguments.js'

/* The rights that depend on the arguments of our commands: docs/operations/users.md#our-own-commands */

/** The range in the first two arguments. */
const rangeIn = (args: CommandArguments, right: number): Use => ({
  kind: 'range',
  name: args.view(1),
  lt: args.length(2) > 0 ? args.view(2) : undefined,
  right,
})

export const usedByScan = (args: CommandArguments): Use[] => [
  rangeIn(args, keyRight.read),
  ...valuesShown(!args.is(6, 'keys')),
]

export function usedByClear(args: CommandArguments): Use[] {
  const range = rangeIn(args, keyRight.write)
  // Our client begins at a zero byte, the lowest key.
  const isAll = args.length(2) === 0 && args.view(1).every((byte) => byte === 0)
  return isAll ? [range, like('flushdb')] : [range]
}

const [putting, deleting, checking] = [like('set'), like('del'), like('exists')]

export function usedByWrite(args: CommandArguments): Use[] {
  const uses: Use[] = []
  for (let at = 1 + field.action; at < args.count - writeTail; at += argumentsPerOperation) {
    const use = args.is(at, 'delete') ? deleting : args.is(at, 'check') ? checking : putting
    if (!uses.includes(use)) uses.push(use)
  }
  return uses
}

export function usedByHistoryOn(args: CommandArguments, { node }: Session): readonly Use[] {
  if (args.count !== 4) return noUses
  const numberAt = (at: number) =>
    args.length(at) === 0 ? undefined : readInteger(args.bytes, args.start(at), args.end(at))
  return historyChange(node.router.env.catalog, { keepMs: numberAt(2), bytesMax: numberAt(3) })
}

export const usedByBackup = (args: CommandArguments): readonly Use[] =>
  args.is(1, 'bucket') ? [needs('config|set')] : noUses
