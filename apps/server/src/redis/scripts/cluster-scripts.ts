import { CommandArguments } from '../../keyspace/command-arguments.js'
import { encodeRedisCommand, hasUserFlag } from '../../keyspace/forwarded-command-format.js'
import type { LocalMember } from '../../routing/member/local-member.js'
import type { Router } from '../../routing/router.js'
import { type Command, type QueuedCommand, scriptKeyCount } from '../command.js'
import type { User } from '../users/user.js'
import { type Script, scriptOf, shaLength } from './script-cache.js'
import type { Scripts } from './scripts.js'

/*
 * Script distribution in a cluster. Nodes broadcast new scripts. A node that lacks the script of an EVALSHA fetches it
 * from its peers, whether a client sent the command or another node forwarded it. While the cluster still runs protocol
 * version 5, EVALSHA is always forwarded with the script's source. Inside an EXEC, the first call of each script is
 * forwarded with its source under any version.
 */

interface ScriptNode {
  readonly scripts: Scripts
  readonly localMember: LocalMember | undefined
  readonly router: Pick<Router, 'runtime'>
}

/** A peer request about scripts. Sources are encoded as base64. */
export type ScriptPeerRequest =
  | { to: 'add'; source: string; isLoaded: boolean }
  | { to: 'send'; sha: string }
  | { to: 'find'; shas: string[] }
  | { to: 'flush' | 'kill' }

const base64Of = ({ source }: Script) => Buffer.from(source, 'latin1').toString('base64')
const scriptIn = (base64: string) => scriptOf(Buffer.from(base64, 'base64').toString('latin1'))

export function handleScriptRequest(scripts: Scripts, request: ScriptPeerRequest): unknown {
  const { cache } = scripts
  switch (request.to) {
    case 'add':
      return cache.add(scriptIn(request.source), request.isLoaded)
    case 'send':
      return cache.bySha.has(request.sha) ? base64Of(cache.bySha.get(request.sha)!) : undefined
    case 'find':
      return request.shas.filter((sha) => cache.bySha.has(sha))
    case 'flush':
      return scripts.flush()
    case 'kill':
      return scripts.kill()
  }
}

export const broadcastRequest = async <Result>(
  { localMember }: ScriptNode,
  request: ScriptPeerRequest,
): Promise<Result[]> => (await localMember?.peers.callOthers<Result>({ about: 'scripts', ...request })) ?? []

export const shareScript = (node: ScriptNode, script: Script, isLoaded: boolean): Promise<unknown> =>
  broadcastRequest(node, { to: 'add', source: base64Of(script), isLoaded })

const shaOf = (args: CommandArguments) => args.text(1).toLowerCase()

/** Returns whether the command refers by SHA to a script that is not in the local cache. */
export const isScriptMissing = ({ scripts }: ScriptNode, { script }: Command, args: CommandArguments): boolean =>
  script?.bySha === true && args.length(1) === shaLength && scripts.cache.named(args) === undefined

/**
 * Caches the scripts that the commands refer to by SHA, taking them from an earlier SCRIPT LOAD among the commands, or
 * else from peers.
 */
export async function fetchScripts(node: ScriptNode, commands: readonly QueuedCommand[]): Promise<void> {
  for (const { command, args } of commands) {
    if (command.fullName === 'script|load') cacheAndShare(node, args.text(2))
    if (!isScriptMissing(node, command, args)) continue
    const [source] = await broadcastRequest<string>(node, { to: 'send', sha: shaOf(args) })
    if (source !== undefined) node.scripts.cache.add(scriptIn(source), false)
  }
}

/** Time for which a leader remembers that no node has a script. */
const unknownMs = 1000

/** Fetches scripts from peers when a leader receives an EVALSHA for a script that it does not know. */
export class ScriptFetches {
  readonly #node: ScriptNode
  readonly #states = new Map<string, 'asked' | 'unknown'>()

  constructor(node: ScriptNode) {
    this.#node = node
  }

  /** Returns whether the command must be postponed until its script arrives, and starts the fetch if necessary. */
  mustWait(command: Command, args: CommandArguments): boolean {
    if (!isScriptMissing(this.#node, command, args)) return false
    const sha = shaOf(args)
    if (!this.#states.has(sha)) void this.#fetch(sha)
    return this.#states.get(sha) === 'asked'
  }

  async #fetch(sha: string): Promise<void> {
    const node = this.#node
    this.#states.set(sha, 'asked')
    const [source] = await broadcastRequest<string>(node, { to: 'send', sha })
    if (source !== undefined) node.scripts.cache.add(scriptIn(source), false)
    // Record that no node has the script only if all live peers confirm that they lack it. A peer that was too slow to
    // respond may be the only one that has the script.
    const responses =
      source === undefined ? await broadcastRequest<string[]>(node, { to: 'find', shas: [sha] }) : undefined
    if (responses?.length !== node.localMember!.livingOthers.length || responses.flat().length > 0)
      return void this.#states.delete(sha)
    this.#states.set(sha, 'unknown')
    this.#node.router.runtime.after(unknownMs, () => this.#states.delete(sha))
  }
}

function cacheAndShare(node: ScriptNode, source: string): void {
  if (node.scripts.cache.bySource.has(source)) return
  try {
    void shareScript(node, node.scripts.add(source, false), false)
  } catch (error) {
    // Ignore an invalid script here. The command reports the error when it runs.
    if (!(error instanceof RangeError)) throw error
  }
}

/**
 * Encodes a command for forwarding to its leader. A script of a restricted user carries the user name, because the
 * leader checks the permissions of the commands that the script calls.
 */
export function encodeForLeader(
  { node, protocol, user }: { readonly node: ScriptNode; readonly protocol: 2 | 3; readonly user: User },
  { command, args, database }: QueuedCommand,
  sentInExec?: Set<string>,
): Buffer {
  if (command.script === undefined) return encodeRedisCommand(protocol, database, args)
  // Inside an EXEC, send a script's source instead of its SHA the first time that it is called. Otherwise a concurrent
  // SCRIPT FLUSH could make the script fail with NOSCRIPT while the transaction's other commands take effect.
  const sendsSha = command.script.bySha && sentInExec?.has(shaOf(args)) !== false
  if (command.script.bySha && scriptKeyCount(args) >= 0) sentInExec?.add(shaOf(args))
  const forwarded = sendsSha ? args : withSource(node, command, args)
  if (!user.isRestricted) return encodeRedisCommand(protocol, database, forwarded)
  const named = forwarded.clone()
  const { length } = named.bytes
  named.bytes = Buffer.concat([named.bytes, Buffer.from(user.name, 'latin1')])
  named.add(length, named.bytes.length)
  return encodeRedisCommand(protocol, database | hasUserFlag, named)
}

/** Rewrites EVALSHA as EVAL with the cached source. For EVAL, caches the script and shares it with peers. */
function withSource(node: ScriptNode, command: Command, args: CommandArguments): CommandArguments {
  if (command.script?.bySha === false && scriptKeyCount(args) >= 0) cacheAndShare(node, args.text(1))
  const script = command.script?.bySha ? node.scripts.cache.named(args) : undefined
  if (script === undefined) return args
  const name = command.isWrite ? 'eval' : 'eval_ro'
  const rest = args.bytes.subarray(args.start(2), args.end(args.count - 1))
  const sourceEnd = name.length + script.source.length
  const forwarded = new CommandArguments()
  forwarded.bytes = Buffer.allocUnsafe(sourceEnd + rest.length)
  forwarded.bytes.write(name + script.source, 'latin1')
  forwarded.bytes.set(rest, sourceEnd)
  forwarded.add(0, name.length)
  forwarded.add(name.length, sourceEnd)
  const moved = sourceEnd - args.start(2)
  for (let i = 2; i < args.count; i++) forwarded.add(args.start(i) + moved, args.end(i) + moved)
  return forwarded
}
