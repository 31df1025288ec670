import type { LargeJob, LargeRun, LargeRunEvent, LargeRunner, RecordResponse } from '@caskade/cluster/internal'
import { CommandArguments } from '../../../keyspace/command-arguments.js'
import { commandKind, readRedisCommand } from '../../../keyspace/forwarded-command-format.js'
import { findCommand } from '../../command.js'
import { findCursor, sendCursorToLeader } from '../../commands/keyspace/scan-positions.js'
import { addRunTime } from '../../host/body-run.js'
import { ReplyWriter } from '../../reply-writer.js'
import { killedMessage } from '../../scripts/script-scheduler.js'
import { ScriptSession } from '../../sessions/script-session.js'
import type { RespNode } from '../../sessions/session.js'
import { originOf } from '../../sessions/session-acl.js'
import { forwardedKeys, forwardedRequest } from '../forwarded-request.js'
import { LargeThread, type ThreadListener } from './large-thread.js'
import { compact, type DeferredEffects, type NodeCallHandlers, type ThreadMessage } from './thread-messages.js'

const killed: LargeRunEvent = { kind: 'done', reply: Buffer.from(`-ERR ${killedMessage}\r\n`), staged: [], parts: [] }

/**
 * Runs commands of this node's clients in a worker thread, if they are too expensive for a leader's event loop:
 * docs/internals/cluster/transactions.md#large-commands
 *
 * `RespServer` creates this runner, and the cluster's transaction code calls it, for one command at a time.
 */
export class ThreadRunner implements LargeRunner {
  readonly #node: RespNode
  readonly #thread = new LargeThread()

  constructor(node: RespNode) {
    this.#node = node
  }

  keysOf(command: Uint8Array): Uint8Array[] | undefined {
    return forwardedKeys(this.#node, command)
  }

  begin(job: LargeJob, notify: (update: LargeRunEvent) => void): LargeRun {
    return new ThreadRun(this.#node, this.#thread, job, notify)
  }

  close(): void {
    this.#thread.fail(new Error('the node is shutting down'))
  }
}

/**
 * The main thread's side of one command that runs in the worker thread: relays record requests, serves the worker's
 * calls, and applies side effects.
 */
class ThreadRun implements LargeRun, ThreadListener {
  readonly #node: RespNode
  readonly #thread: LargeThread
  readonly #notify: (update: LargeRunEvent) => void
  readonly #addRunTime: () => void
  /**
   * Whether the worker thread has asked for records and is waiting for them. Until `supply` delivers them, `#notify`
   * must not be called again.
   */
  #isAwaitingRecords = false
  #result: (LargeRunEvent & Partial<DeferredEffects>) | undefined

  constructor(node: RespNode, thread: LargeThread, job: LargeJob, notify: (update: LargeRunEvent) => void) {
    this.#node = node
    this.#thread = thread
    this.#notify = notify
    const { limits, valueBytesMax, collections, notifications, scripts, localMember } = node
    const { prefixes, buckets, keyMove } = localMember!.node.topology!
    const single =
      job.command[0] === commandKind.transaction ? undefined : forwardedRequest(node, job.command)?.commands[0]
    const source = single?.command.script?.bySha ? scripts.cache.named(single.args)?.source : undefined
    const startedMs = node.monotonic()
    this.#addRunTime = () => single && addRunTime(node, single.command, startedMs)
    if (single?.command.script !== undefined) scripts.killLarge = () => this.#stop(killed)
    const settings = {
      limits,
      time: { offsetMs: node.time.offsetMs },
      valueBytesMax,
      pageBytes: collections.pageBytes,
      partitionCount: localMember!.partitionCount,
      topology: { buckets, ...(prefixes && { prefixes }), ...(keyMove && { keyMove }) },
      eventClasses: notifications.isOn ? notifications.setting.classes : '',
      sources: source === undefined ? [] : [source],
    }
    thread.begin({ ...job, command: compact(job.command), ...settings }, this)
  }

  onMessage(message: ThreadMessage): void {
    if (message.kind === 'call') void this.#handleCall(message.name, message.args)
    else if ('keys' in message) {
      this.#isAwaitingRecords = true
      this.#notify(message)
    } else {
      this.#thread.markIdle()
      this.#finish(message)
    }
  }

  /**
   * Serves a call from the worker thread. If this command ends meanwhile, the result is dropped, because the thread may
   * already be running the next command.
   */
  async #handleCall(name: keyof NodeCallHandlers, args: unknown[]): Promise<void> {
    try {
      const response: unknown = await Reflect.apply(callHandlers(this.#node)[name], undefined, args)
      if (this.#result === undefined) this.#thread.respond(response)
    } catch (error) {
      if (this.#result === undefined) this.#thread.fail(error as Error)
    }
  }

  onError({ message, stack, code }: NodeJS.ErrnoException): void {
    this.#node.log('large-command-failed', { reason: message, stack })
    this.#finish({ kind: code === 'CASKADE_EXHAUSTED' || code === 'ERR_WORKER_INIT_FAILED' ? 'exhausted' : 'too long' })
  }

  #stop(last: LargeRunEvent): void {
    this.#thread.stop()
    this.#finish(last)
  }

  #finish(last: LargeRunEvent): void {
    this.#node.scripts.killLarge = undefined
    this.#result = last
    if (!this.#isAwaitingRecords) this.#notify(last)
  }

  supply({ count, lists, last }: RecordResponse): void {
    this.#isAwaitingRecords = false
    const buffers = lists.map(({ buffer }) => buffer as ArrayBuffer)
    if (this.#result === undefined) this.#thread.respond({ count, lists, last: last && compact(last) }, buffers)
    else this.#notify(this.#result)
  }

  committed(): void {
    this.#node.counters.largeCommands++
    this.#addRunTime()
    for (const message of this.#result!.messages ?? []) this.#node.pubsub.publish(message)
  }

  end(): void {
    const last = this.#result
    if (last === undefined) this.#stop({ kind: 'too long' })
    else if (last.kind === 'done' && (last.leavesGarbage || last.staged.length > 0)) {
      this.#node.router.garbage.wake()
      void this.#node.localMember!.peers.callOthers({ about: 'garbage' })
    }
  }
}

const callHandlers = (node: RespNode): NodeCallHandlers => ({
  user: (name) => node.users.named(name)?.stored,
  refused(user, denial, fullName) {
    const origin = originOf(new ScriptSession(node))
    node.users.log.refused(user, { ...denial, command: node.commands.named(fullName)! }, origin)
  },
  hasTooManyMessages: () => node.pubsub.isFull,
  receivers: (message) => node.pubsub.channels.receivers(message),
  run(command) {
    const [session, args] = [new ScriptSession(node), new CommandArguments()]
    const out = new ReplyWriter(node.limits.outputBytesMax)
    out.protocol = command[0] === commandKind.redis3 ? 3 : 2
    session.database = readRedisCommand(command, args)
    node.lastMonotonicMs = node.monotonic()
    session.run(findCommand(node, args)!, args, out)
    return compact(out.cut(0))
  },
  findCursor: (cursor) => findCursor(node, cursor),
  async keepCursors(positions) {
    for (const [cursor, position] of positions) node.cursors.store(cursor, position)
    await Promise.all(positions.map(([cursor]) => sendCursorToLeader(node, cursor)))
  },
  log: (...event) => void node.log(...event),
})
