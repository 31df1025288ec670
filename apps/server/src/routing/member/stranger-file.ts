import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { StrangerMark } from '@caskade/cluster/internal'
import type { LogEvent } from '../../log/event-log.js'

const fileName = 'STRANGER'

/**
 * Manages the marker file `STRANGER`. The file means that this node has the peer address of some cluster's member, but
 * is not that member, for example because its data directory was wiped. While the file exists, the node refuses all
 * clients, even after a restart.
 */
export class StrangerFile implements StrangerMark {
  /** An explanation of why the node refuses clients, with a remedy, or `undefined` if it serves them. */
  reason: string | undefined
  /** Called whenever `reason` changes. */
  onChange: () => void = () => {}
  readonly #directory: string
  readonly #path: string
  readonly #log: LogEvent

  constructor(directory: string, log: LogEvent) {
    this.#directory = directory
    this.#path = join(directory, fileName)
    this.#log = log
    if (existsSync(this.#path)) this.#stop()
  }

  get isSet(): boolean {
    return this.reason !== undefined
  }

  set(caller: string): void {
    this.#stop(caller)
    try {
      mkdirSync(this.#directory, { recursive: true })
      writeFileSync(this.#path, `${caller}\n${this.reason}\n`, { flush: true })
      if (process.platform !== 'win32') syncDirectory(this.#directory)
    } catch (error) {
      this.#log(
        'stranger-not-noted',
        { err: error },
        'cannot write the file that keeps this node from serving clients while its address belongs to a ' +
          'member of another cluster. After a restart, clients of that cluster could reach the wrong data ' +
          'here. Check the free space and the permissions of the data directory',
      )
    }
  }

  #stop(caller?: string): void {
    this.reason =
      "another cluster expects one of its members at this node's address, so this node serves no clients: to " +
      'make it a member, start it with an empty data directory and --join. To run it standalone, give it ' +
      `another peer address or stop that cluster, delete the file ${fileName} in its data directory, and ` +
      'restart it'
    this.#log('stranger', { caller, file: this.#path }, this.reason)
    this.onChange()
  }

  clear(): void {
    if (!this.isSet) return
    this.reason = undefined
    try {
      rmSync(this.#path, { force: true })
      if (process.platform !== 'win32') syncDirectory(this.#directory)
    } catch (error) {
      this.#log(
        'stranger-not-noted',
        { err: error },
        `cannot delete ${this.#path}: delete it by hand, or this node will refuse all clients after a restart`,
      )
    }
    this.onChange()
  }
}

function syncDirectory(path: string): void {
  const descriptor = openSync(path, 'r')
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
