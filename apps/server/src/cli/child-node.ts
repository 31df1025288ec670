import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { SettingValue } from '../config/setting-type.js'
import { type SettingName, variableOf } from '../config/settings.js'
import { withNodeFlags } from '../node-flags.js'
import type { ReadyInfo } from './command-context.js'
import { Table } from './table.js'

export type ChildSettings = Partial<Record<SettingName, SettingValue>>

export interface ChildMessage {
  ready?: ReadyInfo
  isRemoved?: boolean
  /** The admin page of a demo names a node to kill. */
  kill?: number
}

const program = fileURLToPath(new URL('../bin/child-node.js', import.meta.url))

/** A node in a process of its own, for `caskade demo` and `caskade server --nodes`. It logs to our standard error. */
export class ChildNode {
  readonly process: ChildProcess
  /** False: it has ended before. */
  readonly ready: Promise<boolean>
  /** With words for how. */
  readonly ended: Promise<'was killed' | 'has stopped' | 'has failed'>
  /** Since it is ready. */
  readyInfo: ReadyInfo | undefined
  /** From its cluster. */
  isRemoved = false

  /** With `killDemoNode` it is a node of a demo, whose data goes when this process ends. */
  constructor(settings: ChildSettings, killDemoNode?: (node: number) => void) {
    const child = fork(program, killDemoNode === undefined ? [] : ['demo'], {
      // Not as flags, which all users of the machine can see.
      env: Object.fromEntries([
        ...Object.entries(process.env).filter(([name]) => !name.startsWith('CASKADE_')),
        ...Object.entries(settings).map(([name, value]) => [variableOf(name), String(value)]),
      ]),
      execArgv: withNodeFlags(),
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      // Ctrl-C goes to this process alone, which then ends the nodes.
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

  /** As SIGTERM, which is not used: systemd sends it to the children too, and a second one cuts requests off. */
  stop(): void {
    if (this.process.connected) this.process.disconnect()
  }

  kill(): void {
    this.process.kill('SIGKILL')
  }
}

/** Of nodes that are ready. */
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

/** The default ports for Redis, HTTP and other nodes follow each other, so each node has those of the one before plus 3. */
export const portOfChild = (first: number, index: number): number => (first === 0 ? 0 : first + 3 * index)
