import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { requireSpareFiles } from '@caskade/engine/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { mayGroup } from '../collections/write-group.js'
import type { CommandContext, ScriptKind, ScriptRunner } from '../command-context.js'
import type { CommandHost } from '../host/command-host.js'
import type { PartitionNotes } from '../partition-notes/partition-notes.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { User } from '../users/user.js'
import type { Interpreter } from './interpreter.js'
import { KeySampler } from './key-sampler.js'
import { type Script, ScriptCache, scriptOf } from './script-cache.js'
import type { ScriptRequest } from './script-client.js'
import { ScriptScheduler } from './script-scheduler.js'
import type { StoreClock } from './store-clock.js'

export const noScript = 'NOSCRIPT No matching script. Please use EVAL.'

/** Lua memory up to which SCRIPT FLUSH keeps the interpreter, because creating a new one takes milliseconds. */
const retainedBytesMax = 64 * 1024

const require = createRequire(import.meta.url)
const interpreterPath = fileURLToPath(new URL('./interpreter.js', import.meta.url))
/**
 * The interpreter module, loaded for the first script so that the node starts faster. It is loaded with `require`,
 * because a command cannot await `import()`.
 */
let loaded: typeof import('./interpreter.js') | undefined

/**
 * Runs the Lua scripts of a node, or of the worker thread for offloaded commands. Owns the script cache, the scheduler
 * and the interpreter.
 *
 * The EVAL and SCRIPT commands call this class, as do peer requests about scripts. One script runs at a time, with the
 * store's clock frozen. Its writes and messages take effect atomically, or not at all if it is aborted.
 */
export class Scripts implements ScriptRunner {
  cache = new ScriptCache()
  readonly scheduler: ScriptScheduler
  /**
   * `notes` and `sampler` record warnings for the operator about scripts and transactions that rely on all keys being
   * in one partition. Both are `undefined` if the node will not have several partitions.
   */
  readonly notes: PartitionNotes | undefined
  readonly sampler: KeySampler | undefined
  /** The user whose permissions the next script gets. Must be set before each command that runs a script. */
  caller: User | undefined
  /** Aborts the script that has been offloaded to the worker thread. Set only while one is running there. */
  killLarge: (() => void) | undefined
  isRunning = false
  readonly #node: () => CommandHost
  readonly #storeClock: StoreClock
  /** The interpreter, created when a script first needs it. */
  #interpreter: Interpreter | undefined

  constructor(node: () => CommandHost, storeClock: StoreClock, notes?: PartitionNotes) {
    this.notes = notes
    this.sampler = notes && new KeySampler(notes)
    this.#node = node
    this.#storeClock = storeClock
    this.scheduler = new ScriptScheduler({
      monotonic: () => node().monotonic(),
      cpuMs() {
        const { user, system } = process.cpuUsage()
        return (user + system) / 1000
      },
      afterTurn: (task) => node().router.runtime.soon(task),
      firstAttemptMs: () => node().limits.scriptAttemptMs,
      limitMs: () => Math.min(node().limits.scriptTimeoutMs, node().router.route.runMsMax),
      offload() {
        const { limits, router, leader, collections } = node()
        const hasMoreTime = leader?.runningStore !== undefined && limits.scriptTimeoutMs > router.route.runMsMax
        return hasMoreTime && collections.budget!.mayOffload ? collections.budget!.offload() : undefined
      },
    })
  }

  /** Memory used by Lua values and functions, in bytes. */
  get usedBytes(): number {
    return this.#interpreter?.usedBytes ?? 0
  }

  /** Returns and clears `caller`, so that no script runs with the permissions of an earlier one. */
  #takeCaller(): User {
    const { caller } = this
    if (caller === undefined) throw new Error('internal error: a script was started without a user')
    this.caller = undefined
    return caller
  }

  /**
   * Compiles a script and adds it to the cache. Throws a `RangeError` if it is invalid. `isLoaded` marks a script from
   * SCRIPT LOAD, which is evicted last.
   */
  add(source: string, isLoaded: boolean): Script {
    const known = this.cache.bySource.get(source)
    const script = known ?? scriptOf(source)
    if (known === undefined) this.#use((interpreter) => this.scheduler.runOnce(() => interpreter.compile(script)))
    this.cache.add(script, isLoaded)
    return script
  }

  /** Runs SCRIPT KILL on this node. Returns false if there is no long-running script. */
  kill(): boolean {
    const { killLarge } = this
    killLarge?.()
    return this.scheduler.kill() || killLarge !== undefined
  }

  flush(): void {
    this.cache = new ScriptCache()
    if (this.usedBytes > retainedBytesMax) this.#interpreter = undefined
  }

  evaluate(
    { bySha, writes }: ScriptKind,
    context: CommandContext,
    args: CommandArguments,
    keyCount: number,
    out: ReplyWriter,
  ): void {
    const user = this.#takeCaller()
    const script = bySha ? this.cache.named(args) : this.add(args.text(1), false)
    if (script === undefined) return void out.error(noScript)
    const onlyReads = script.flags?.includes('no-writes')
    if (!writes && onlyReads === false)
      return void out.error('ERR Can not execute a script with write flag using *_ro command.')
    if (context.partition !== undefined && script.flags?.includes('no-cluster'))
      return void out.error("ERR Can not run script on cluster, 'no-cluster' flag is set.")
    this.#run(script, { context, user, args, keyCount, mayWrite: writes && !onlyReads }, out)
  }

  /**
   * Executes a script once, with its writes in one atomic batch. If this method throws, the script has written and
   * published nothing. In a `PipelineGroup`, that is up to the group.
   */
  #run(script: Script, request: ScriptRequest, out: ReplyWriter): void {
    const { context, args, mayWrite } = request
    const now = context.clock()
    this.sampler?.begin(script, args, request.keyCount, now)
    const { frozenAt } = this.#storeClock
    this.#storeClock.frozenAt = frozenAt ?? now
    this.isRunning = true
    try {
      this.#use((interpreter) => {
        // Compile separately, so that compilation does not use up the script's time allowance, which may be short.
        if (!interpreter.hasCompiled(script)) this.scheduler.prepare(() => interpreter.compile(script))
        const interpret = () => {
          interpreter.run(script, request, now, out)
          context.collections.cache.loads.throwIfWaiting()
        }
        const { group } = context.collections
        if (group.isOpen) return this.scheduler.run(script, args, interpret)
        const run = mayGroup(this.#node(), context.store) ? () => group.runScript(interpret) : interpret
        const attempt = mayWrite ? () => context.store.atomic(run) : run
        this.scheduler.run(script, args, () => this.#node().effects.atomic(attempt))
      })
    } catch (error) {
      // Drop cached DBSIZE counts, which may include the rolled-back writes.
      this.#node().dbsizeCache.clear()
      throw error
    } finally {
      this.isRunning = false
      this.#storeClock.frozenAt = frozenAt
    }
  }

  /** Runs an EXEC on a standalone node. Its scripts share one time limit, and no key expires between its commands. */
  inExec(run: () => void): void {
    this.#storeClock.frozenAt = this.#node().clock()
    try {
      this.scheduler.runExec(run)
    } finally {
      this.#storeClock.frozenAt = undefined
    }
  }

  #use(work: (interpreter: Interpreter) => void): void {
    if (this.#interpreter === undefined) {
      const node = this.#node()
      const start = node.monotonic()
      if (loaded === undefined) requireSpareFiles('load the Lua interpreter')
      loaded ??= require(interpreterPath) as typeof import('./interpreter.js')
      this.#interpreter = new loaded.Interpreter(node, this, () => {
        node.collections.cache.loads.recordWork()
        this.scheduler.check()
      })
      this.scheduler.count(node.monotonic() - start)
    }
    try {
      work(this.#interpreter)
    } finally {
      if (!this.#interpreter.isReusable) this.#interpreter = undefined
    }
  }
}
