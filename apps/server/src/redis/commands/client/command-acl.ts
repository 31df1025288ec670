import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import {
  type AclCheck,
  actsAs,
  historyChangeChecks,
  keyPermission,
  needsCommand,
  noAclChecks,
  valueChecks,
} from '../../acl-checks.js'
import { readInteger } from '../../integer-text.js'
import type { Session } from '../../sessions/session.js'
import { argumentsPerOperation, field, writeTail } from './record-arguments.js'

/* ACL checks that depend on the arguments of the CASKADE.* commands. See docs/reference/acl.md#our-own-commands. */

/** Returns the ACL check for the key range in the first two arguments. */
const rangeIn = (args: CommandArguments, permission: number): AclCheck => ({
  kind: 'range',
  name: args.view(1),
  lt: args.length(2) > 0 ? args.view(2) : undefined,
  permission,
})

export const scanAclChecks = (args: CommandArguments): AclCheck[] => [
  rangeIn(args, keyPermission.read),
  ...valueChecks(!args.is(6, 'keys')),
]

export function clearAclChecks(args: CommandArguments): AclCheck[] {
  const range = rangeIn(args, keyPermission.write)
  // Clearing all keys also needs the FLUSHDB permission. `@caskade/client` starts such a range at a zero byte, the
  // lowest key.
  const isAll = args.length(2) === 0 && args.view(1).every((byte) => byte === 0)
  return isAll ? [range, actsAs('flushdb')] : [range]
}

const [setCheck, delCheck, existsCheck] = [actsAs('set'), actsAs('del'), actsAs('exists')]

export function writeAclChecks(args: CommandArguments): AclCheck[] {
  const aclChecks: AclCheck[] = []
  for (let at = 1 + field.action; at < args.count - writeTail; at += argumentsPerOperation) {
    const check = args.is(at, 'delete') ? delCheck : args.is(at, 'check') ? existsCheck : setCheck
    if (!aclChecks.includes(check)) aclChecks.push(check)
  }
  return aclChecks
}

export function historyOnAclChecks(args: CommandArguments, { node }: Session): readonly AclCheck[] {
  if (args.count !== 4) return noAclChecks
  const numberAt = (at: number) =>
    args.length(at) === 0 ? undefined : readInteger(args.bytes, args.start(at), args.end(at))
  return historyChangeChecks(node.router.env.catalog, { keepMs: numberAt(2), bytesMax: numberAt(3) })
}

export function backupAclChecks(args: CommandArguments): readonly AclCheck[] {
  if (args.is(1, 'users')) return [needsCommand('acl|list')]
  return args.is(1, 'bucket') ? [needsCommand('config|set')] : noAclChecks
}
