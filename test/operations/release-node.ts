import { fileURLToPath } from 'node:url'
import type { NodeConfig } from '@caskade/server'
import { nodeFlags, Program } from '@caskade/server/processes'
import type { Ports } from './machine.js'

const entry = fileURLToPath(new URL('./release-node-main.js', import.meta.url))

/** A node in a process of its own, which can run another release at each start. */
export class ReleaseNode {
  readonly ports: Ports
  readonly directory: string
  /** The directory of the server package that the next start runs. */
  installed: string
  /** How far the wall clock of the next start is ahead. */
  clockOffsetMs = 0
  readonly #config: Partial<NodeConfig>
  #process: Program | undefined

  constructor(installed: string, directory: string, ports: Ports, config: Partial<NodeConfig>) {
    this.installed = installed
    this.directory = directory
    this.ports = ports
    this.#config = { dataDir: directory, respPort: ports.resp, httpPort: ports.http, peerPort: ports.peer, ...config }
  }

  /** Of the latest start, with the log. */
  get output(): string {
    return this.#process?.output ?? ''
  }

  /** Resolves when the node is ready. If it ends before, rejects with its output. */
  async start(): Promise<void> {
    const command = [
      process.execPath,
      ...nodeFlags,
      entry,
      this.installed,
      JSON.stringify(this.#config),
      `${this.clockOffsetMs}`,
    ]
    this.#process = new Program(command, { hasChannel: true })
    await this.#process.message()
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await this.#process?.signal(signal)
  }
}
