import { readsAllKeys } from '../../acl-checks.js'
import { Subscriber } from '../../pubsub/subscriber.js'
import type { CommandSpec } from '../command-spec.js'

export const monitorCommand: CommandSpec = {
  name: 'monitor',
  arity: 1,
  flags: 'admin noscript loading stale',
  since: '1.0.0',
  complexity: 'O(1)',
  summary: 'Show the commands that clients send',
  differs:
    'shows commands from the Redis clients of this node, and needs read access to all keys. In a cluster it omits ' +
    'commands called by scripts. Each line holds at most 1 MiB of arguments. Slow readers are disconnected, like ' +
    'slow [subscribers](publish-subscribe.md)',
  aclChecks: readsAllKeys,
  isAudited: true,
  run(session, _, out) {
    if (session.inExecOrScript) return out.error("ERR MONITOR isn't allowed for DENY BLOCKING client")
    session.subscriber ??= new Subscriber(session)
    session.node.monitors.add(session.subscriber)
    out.ok()
  },
}
