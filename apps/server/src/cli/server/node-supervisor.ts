import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { listenOnce } from '@caskade/loadgen/internal'
import { countOf } from '../../number-text.js'
import { version } from '../../version.js'
import type { Output } from '../command-context.js'
import { CliError, type ExitCode, exitCode } from '../exit-code.js'
import { onStopSignal } from '../stop-signals.js'
import { ChildNode, type ChildSettings, childrenTable } from './child-node.js'
import { isInJoinList, listeners, removedMarkerPath } from './machine-plan.js'

/**
 * Maximum delay before a node is restarted. The delay starts at one second, and doubles while the node keeps exiting
 * soon after its start.
 */
const pauseSecondsMax = 32

/**
 * Runs `caskade server` with several nodes on one machine. It owns one `ChildNode` process per node, forwards signals
 * to them, and restarts a node that exits unless the cluster has removed it. If any node fails its first start, all
 * nodes are stopped.
 */
export class NodeSupervisor {
  readonly #plan: readonly ChildSettings[]
  readonly #out: Output
  readonly #children: ChildNode[] = []
  readonly #stopping = new AbortController()

  constructor(plan: readonly ChildSettings[], out: Output) {
    this.#plan = plan
    this.#out = out
  }

  /** Starts the nodes, and resolves when all of them have exited. */
  async run(): Promise<ExitCode> {
    // Check all ports first. A node joins before it opens its ports, so a port conflict would leave the cluster with a
    // member that never runs.
    for (const settings of this.#plan)
      for (const [port, host] of listeners) await listenOnce(Number(settings[port] ?? 0), String(settings[host]))
    const stopped = this.#handleSignals()
    let exits: string[]
    try {
      await Promise.race([stopped, this.#serve()])
    } finally {
      this.#stopping.abort()
      for (const child of this.#children) child.stop()
      exits = await Promise.all(this.#children.map(({ ended }) => ended))
    }
    this.#out.write('Stopped.\n')
    return exits.every((exit) => exit === 'has stopped') ? exitCode.ok : exitCode.failed
  }

  async #handleSignals(): Promise<void> {
    process.on('SIGHUP', () => {
      // Wait until the node is ready, because SIGHUP would kill it before its handler is installed.
      for (const child of this.#children) void child.ready.then(() => child.process.kill('SIGHUP'))
    })
    await onStopSignal(() => {
      for (const child of this.#children) child.kill()
    })
    this.#out.write('Stopping: running requests finish, then everything is flushed. A second signal kills the nodes.\n')
  }

  async #serve(): Promise<void> {
    const indexes = [...this.#plan.keys()]
    this.#out.write(`Starting ${countOf(indexes.length, 'node')} on this machine.\n`)
    // Start the existing nodes first, because new nodes join them. If one of them fails, no new directories are
    // created.
    const existing = indexes.filter(
      (index) => index === 0 || existsSync(String(this.#plan[index]!['data-dir'])) || isInJoinList(this.#plan, index),
    )
    await Promise.all(existing.map((index) => this.#start(index)))
    await Promise.all(indexes.filter((index) => !existing.includes(index)).map((index) => this.#start(index)))
    this.#out.write(
      `Caskade ${version} is ready (process ${process.pid}).\n\n${childrenTable(this.#children, { withData: true })}\n` +
        'Each node answers for all keys. Ctrl-C stops them all. Acknowledged writes are kept.\n',
    )
    await Promise.all(indexes.map((index) => this.#keepRunning(index)))
  }

  #fork(index: number): ChildNode {
    this.#stopping.signal.throwIfAborted()
    this.#children[index] = new ChildNode(this.#plan[index]!)
    return this.#children[index]
  }

  async #start(index: number): Promise<void> {
    const child = this.#fork(index)
    if (await child.ready) return
    const code = Object.values(exitCode).find((each) => each === child.process.exitCode) || exitCode.failed
    throw new CliError(
      code,
      `the node with the data directory ${this.#plan[index]!['data-dir']} did not start, so all nodes have stopped`,
    )
  }

  /** Restarts a node whenever it exits. Resolves when the cluster has removed the node. */
  async #keepRunning(index: number): Promise<void> {
    const { signal } = this.#stopping
    let child = this.#children[index]!
    const name = `Node ${child.readyInfo!.number}`
    for (let pauseSeconds = 1; ; pauseSeconds = Math.min(2 * pauseSeconds, pauseSecondsMax)) {
      const startMs = performance.now()
      const exit = await child.ended
      if (child.isRemoved) {
        await writeFile(removedMarkerPath(this.#plan[index]!), '').catch((error) => this.#out.write(`${error}\n`))
        return void this.#out.write(`${name} was removed from the cluster, and has exited.\n`)
      }
      signal.throwIfAborted()
      if (performance.now() - startMs > 1000 * pauseSecondsMax) pauseSeconds = 1
      this.#out.write(`${name} ${exit}. It starts again in ${countOf(pauseSeconds, 'second')}.\n`)
      await sleep(1000 * pauseSeconds, undefined, { signal })
      child = this.#fork(index)
      if (await child.ready) this.#out.write(`${name} is ready again, as process ${child.process.pid}.\n`)
    }
  }
}
