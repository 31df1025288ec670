import { areSameSettings } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { type AclCheck, writesAllKeys } from '../../acl-checks.js'
import type { Reply } from '../../command.js'
import { syntaxError } from '../../command-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { ConfigChange } from '../../sessions/config-parameters.js'
import type { RespNode, Session } from '../../sessions/session.js'
import type { SessionCommandSpec } from '../command-spec.js'

/** Validates the arguments of CONFIG SET. Returns the change to apply, or an error message. */
function prepareChange({ config }: RespNode, args: CommandArguments): ConfigChange | string {
  if (args.count % 2 === 1) return syntaxError
  const pairs: [string, string][] = []
  for (let i = 2; i < args.count; i += 2) pairs.push([args.text(i), args.text(i + 1)])
  const change = config.prepare(pairs)
  return typeof change === 'string' ? `ERR ${change}` : change
}

/**
 * Runs CONFIG SET inside MULTI. Rejects changes to eviction settings, because EXEC cannot wait for the disk or for
 * other nodes.
 */
function setInMulti({ node }: Session, args: CommandArguments, out: ReplyWriter): void {
  const change = prepareChange(node, args)
  const { settings } = node.router.eviction
  if (typeof change === 'string') out.error(change)
  else if (!areSameSettings(settings, { ...settings, ...change.eviction }))
    out.error('ERR maxmemory and maxmemory-policy cannot change inside a transaction: send CONFIG SET by itself')
  else {
    change.apply()
    out.ok()
  }
}

function set({ node, database }: Session, args: CommandArguments, out: ReplyWriter): Promise<Reply> | undefined {
  const change = prepareChange(node, args)
  if (typeof change === 'string') return void out.error(change)
  const { notifications, router } = node
  const apply = () => {
    const { setting } = notifications
    change.apply()
    // Each leader emits its own keyspace notifications, so the reply waits until all nodes know the new setting.
    return notifications.setting === setting ? undefined : notifications.broadcast()
  }
  const pending = change.eviction === undefined ? apply() : router.eviction.set(change.eviction, database).then(apply)
  return pending === undefined ? void out.ok() : pending.then(() => (later) => later.ok())
}

/**
 * Returns the ACL checks for CONFIG SET. Enabling eviction requires write access to all keys, because it may delete any
 * key. Setting either `maxmemory` or an eviction policy counts as enabling it.
 */
function aclChecks(args: CommandArguments, { node }: Session): AclCheck[] {
  const change = prepareChange(node, args)
  if (typeof change === 'string' || change.eviction === undefined) return []
  const { maxmemory = 0, policy = 'noeviction' } = change.eviction
  return maxmemory > 0 || policy !== 'noeviction' ? writesAllKeys() : []
}

/**
 * Returns whether argument `index` of CONFIG SET may be a secret, because the preceding argument looks like the name of
 * a credential. This includes parameters that only Redis supports. If the arguments do not form complete name-value
 * pairs, names cannot be told from values, so every position is checked.
 */
function isSecret(index: number, args: CommandArguments): boolean {
  const mayBeValue = index % 2 === 1 || args.count % 2 === 1
  return index > 2 && mayBeValue && /pass|auth|secret|user|key(?!space)/i.test(args.printable(index - 1, 64))
}

export const configSet: Pick<SessionCommandSpec, 'run' | 'runAsync' | 'sessionAclChecks' | 'isSecret'> = {
  run: setInMulti,
  runAsync: set,
  sessionAclChecks: aclChecks,
  isSecret,
}
