import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { becomingMemberError } from '../../routing/request/partition-error.js'
import { firstScriptKey, type QueuedCommand, type Reply } from '../command.js'
import type { CommandContext, ScriptKind } from '../command-context.js'
import { helpReply, integerArgument } from '../command-replies.js'
import { lockedKeys } from '../command-request.js'
import type { ReplyWriter } from '../reply-writer.js'
import { broadcastRequest, encodeForLeader, fetchScripts, shareScript } from '../scripts/cluster-scripts.js'
import { shaLength } from '../scripts/script-cache.js'
import { noScript } from '../scripts/scripts.js'
import type { Session } from '../sessions/session.js'
import type { CommandSpec } from './command-spec.js'
import { multiMasterKeyOf, runOnOneKey } from './one-key-commands.js'

/** Maximum number of SHAs that SCRIPT EXISTS sends in one peer request. */
const requestedShasMax = 10_000

function evaluate(kind: ScriptKind, context: CommandContext, args: CommandArguments, out: ReplyWriter) {
  if (kind.bySha && args.length(1) !== shaLength) return out.error(noScript)
  const keyCount = integerArgument(args, firstScriptKey - 1, out)
  if (Number.isNaN(keyCount)) return
  if (keyCount > args.count - firstScriptKey)
    return out.error("ERR Number of keys can't be greater than number of args")
  if (keyCount < 0) return out.error("ERR Number of keys can't be negative")
  context.scripts.evaluate(kind, context, args, keyCount, out)
}

/**
 * Runs a script that `submitCommand` has left, such as one that is not in this node's cache. Fetches the script from other nodes, and then
 * runs it as a transaction, or on its multi-master key.
 */
async function fetchAndEvaluate(session: Session, args: CommandArguments): Promise<Reply> {
  const { node, database, lastCommand } = session
  const command = lastCommand!
  const queued = { command, args, database }
  await fetchScripts(node, [queued])
  const encoded = encodeForLeader(session, queued)
  const key = multiMasterKeyOf(node, [queued])
  const reply = await (key === undefined
    ? transact(session, queued, encoded)
    : runOnOneKey(session, key, [queued], encoded))
  return (out) => out.raw(reply)
}

async function transact(session: Session, queued: QueuedCommand, command: Uint8Array): Promise<Uint8Array> {
  const keys = lockedKeys([queued])
  const writes = queued.command.isWrite
  if (writes) {
    session.trackWrites(keys)
    session.trackUndeclaredWrites(queued)
  }
  return (await session.node.router.strong!.transact({ keys, hasOtherKeys: true, command, writes })).reply
}

const evalCommand = (name: string, script: ScriptKind, summary: string): CommandSpec => ({
  name,
  arity: -3,
  flags: `${script.writes ? '' : 'readonly '}noscript stale skip_monitor no_mandatory_keys movablekeys`,
  keys: [0, 0, 0],
  keyFlags: [script.writes ? 'RW access update' : 'RO access'],
  since: script.writes ? '2.6.0' : '7.0.0',
  complexity: 'Depends on the script that is executed.',
  summary,
  differs: 'a long script is rolled back and retried, up to a time limit: see [scripts](scripts.md)',
  script,
  runOnKeys: (context, args, out) => evaluate(script, context, args, out),
  runInCluster: fetchAndEvaluate,
})

/**
 * The result of a SCRIPT subcommand. `reply` reflects only this node, and `clusterReply` resolves once the other nodes
 * have run the subcommand too.
 */
interface SubcommandResult {
  readonly reply: Reply
  readonly clusterReply: Promise<Reply>
}

/**
 * Builds the handlers of a SCRIPT subcommand that applies to all nodes. Inside MULTI, the reply does not wait for the
 * other nodes.
 */
const onAllNodes = (start: (session: Session, args: CommandArguments) => SubcommandResult) => ({
  run: (session: Session, args: CommandArguments, out: ReplyWriter) => start(session, args).reply(out),
  runInCluster: (session: Session, args: CommandArguments) => start(session, args).clusterReply,
})

function load({ node }: Session, args: CommandArguments): SubcommandResult {
  const script = node.scripts.add(args.text(2), true)
  const reply: Reply = (out) => out.bulkText(script.sha)
  return { reply, clusterReply: shareScript(node, script, true).then(() => reply) }
}

function exists({ node }: Session, args: CommandArguments): SubcommandResult {
  const all = Array.from({ length: args.count - 2 }, (_, i) => args.text(i + 2).toLowerCase())
  const { bySha } = node.scripts.cache
  const shas = all.filter((sha) => sha.length === shaLength && !bySha.has(sha)).slice(0, requestedShasMax)
  const replyWith = (responses: string[][]) => (out: ReplyWriter) => {
    const elsewhere = new Set(responses.flat())
    out.array(all.length)
    for (const sha of all) out.integer(Number(bySha.has(sha) || elsewhere.has(sha)))
  }
  return { reply: replyWith([]), clusterReply: broadcastRequest<string[]>(node, { to: 'find', shas }).then(replyWith) }
}

function flush({ node }: Session, args: CommandArguments): SubcommandResult {
  if (args.count > 3 || (args.count === 3 && !args.is(2, 'sync') && !args.is(2, 'async')))
    throw new RangeError('SCRIPT FLUSH only support SYNC|ASYNC option')
  if (node.localMember?.isStartingMember) throw becomingMemberError()
  node.scripts.flush()
  const reply: Reply = (out) => out.ok()
  return { reply, clusterReply: broadcastRequest(node, { to: 'flush' }).then(() => reply) }
}

function kill({ node }: Session): SubcommandResult {
  const killedLocally = node.scripts.kill()
  const replyWith = (responses: boolean[]) => (out: ReplyWriter) =>
    killedLocally || responses.includes(true) ? out.ok() : out.error('NOTBUSY No scripts in execution right now.')
  return { reply: replyWith([]), clusterReply: broadcastRequest<boolean>(node, { to: 'kill' }).then(replyWith) }
}

const help = [
  'EXISTS <sha1> [<sha1> ...]',
  '    Check for each script whether it is cached.',
  'FLUSH [ASYNC|SYNC]',
  '    Remove all scripts from the cache.',
  'KILL',
  '    Kill the scripts that take long. They change nothing.',
  'LOAD <script>',
  '    Cache a script for EVALSHA, without running it.',
]

export const scriptCommands: readonly CommandSpec[] = [
  evalCommand('eval', { bySha: false, writes: true }, 'Run a Lua script atomically'),
  evalCommand('evalsha', { bySha: true, writes: true }, 'Run a known Lua script by its SHA-1'),
  evalCommand('eval_ro', { bySha: false, writes: false }, 'Run a Lua script that only reads'),
  evalCommand('evalsha_ro', { bySha: true, writes: false }, 'Run a known Lua script that only reads, by its SHA-1'),
  {
    name: 'script',
    arity: -2,
    since: '2.6.0',
    complexity: 'Depends on subcommand.',
    summary: 'Load, check, flush and kill Lua scripts',
    subcommands: [
      {
        name: 'load',
        arity: 3,
        flags: 'noscript stale',
        tips: 'request_policy:all_nodes response_policy:all_succeeded',
        since: '2.6.0',
        complexity: 'O(N) with N being the length in bytes of the script body.',
        summary: 'Cache a script for EVALSHA, without running it',
        ...onAllNodes(load),
      },
      {
        name: 'exists',
        arity: -3,
        flags: 'noscript',
        tips: 'request_policy:all_shards response_policy:agg_logical_and',
        since: '2.6.0',
        complexity: 'O(N) with N being the number of scripts to check.',
        summary: 'Check for each script whether it is cached',
        ...onAllNodes(exists),
      },
      {
        name: 'flush',
        arity: -2,
        flags: 'noscript',
        tips: 'request_policy:all_nodes response_policy:all_succeeded',
        since: '2.6.0',
        complexity: 'O(1)',
        summary: 'Remove all scripts from the cache',
        isAudited: true,
        ...onAllNodes(flush),
      },
      {
        name: 'kill',
        arity: 2,
        flags: 'noscript allow_busy',
        tips: 'request_policy:all_shards response_policy:one_succeeded',
        since: '2.6.0',
        complexity: 'O(1)',
        summary: 'Kill the scripts that take long',
        isAudited: true,
        ...onAllNodes(kill),
      },
      {
        name: 'help',
        arity: 2,
        flags: 'loading stale',
        since: '5.0.0',
        complexity: 'O(1)',
        summary: 'Show the subcommands',
        run: (_session, _args, out) => helpReply(out, 'script', help),
      },
    ],
  },
]
