import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { SettingValue } from '../../config/setting-type.js'
import { type SettingName, variableOf } from '../../config/settings.js'
import { withNodeFlags } from '../../node-flags.js'
import type { ReadyInfo } from '../command-context.js'
import { Table } from '../output/table.js'

export type ChildSettings = Partial<Record<SettingName, SettingValue>>

export interface ChildMessage {
  ready?: ReadyInfo
  isRemoved?: boolean
  /** Number of the node that the demo's admin page asks the parent to kill. */
  kill?: number
}

const program = fileURLToPath(new URL('../../bin/child-node.js', import.meta.url))

/**
 * A node running in a child process, started by `DemoCluster` (`caskade demo`) or by the supervisor of
 * `caskade server --nodes`. The child logs to the parent's standard error, and exits when its IPC channel closes.
 */
export class ChildNode {
  readonly process: ChildProcess
  /** Resolves to true when the node is ready, or to false if its process exits first. */
  readonly ready: Promise<boolean>
  /** Resolves when the process exits, to a phrase for the user that says how it ended. */
  readonly ended: Promise<'was killed' | 'has stopped' | 'has failed'>
  /** The node's number, addresses and directory, or `undefined` until the node is ready. */
  readyInfo: ReadyInfo | undefined
  /** Whether the cluster has removed this node. */
  isRemoved = false

  /** Passing `killDemoNode` makes this a demo node, which deletes its data when the parent process exits. */
  constructor(settings: ChildSettings, killDemoNode?: (node: number) => void) {
    const child = fork(program, killDemoNode === undefined ? [] : ['demo'], {
      // Settings are passed in the environment, because flags are visible to all users of the machine.
      env: Object.fromEntries([
        ...Object.entries(process.env).filter(([name]) => !name.startsWith('CASKADE_')),
        ...Object.entries(settings).map(([name, value]) => [variableOf(name), String(value)]),
      ]),
      execArgv: withNodeFlags(),
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      // Detaching makes Ctrl-C reach only the parent, which then stops the nodes.
      detached: true,
      ...{ windowsHide: true },
    })
    this.process = child
    this.ended = once(child, 'exit').then(
      ([code, signal]) => (signal === 'SIGKILL' ? 'was killed' : code === 0 ? 'has stopped' : 'has failed'),
      () => 'has failed',
    )
    this.ready = new Promise((resolve) => {
      child.on('message', ({ ready, isRemoved = false, kill }: ChildMessage) => {
        this.readyInfo ??= ready
        this.isRemoved ||= isRemoved
        if (ready !== undefined) resolve(true)
        if (kill !== undefined) killDemoNode?.(kill)
      })
      void this.ended.then(() => resolve(false))
    })
  }

  /**
   * Stops the node gracefully by closing its IPC channel. SIGTERM is not used, because systemd sends one to the child
   * too, and a node aborts its running requests on a second signal.
   */
  stop(): void {
    if (this.process.connected) this.process.disconnect()
  }

  kill(): void {
    this.process.kill('SIGKILL')
  }
}

/** Formats a table of the nodes that are ready. */
export function childrenTable(children: readonly ChildNode[], { withData = false } = {}): string {
  const titles = ['NODE', 'REDIS', 'HTTP', 'PROCESS', ...(withData ? ['DATA'] : [])]
  const table = new Table(
    titles.map((title) => ({ title })),
    Number.POSITIVE_INFINITY,
  )
  const rows = children.flatMap(({ readyInfo, process: { pid } }) =>
    readyInfo === undefined
      ? []
      : [
          [`${readyInfo.number}`, readyInfo.resp, readyInfo.http, `${pid}`, readyInfo.directory].slice(
            0,
            titles.length,
          ),
        ],
  )
  table.fit(rows)
  return table.header() + table.rows(rows)
}

/**
 * Returns the port of the child at `index`, given the first child's port. Ports advance by 3, because the default
 * Redis, HTTP and peer ports are consecutive. Port 0 (any free port) stays 0.
 */
export const portOfChild = (first: number, index: number): number => (first === 0 ? 0 : first + 3 * index)
