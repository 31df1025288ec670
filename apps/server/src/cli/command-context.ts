import type { Config } from '../config/resolve-config.js'
import type { ExitCode } from './exit-code.js'

export interface Output {
  readonly isTTY?: boolean
  readonly columns?: number
  readonly rows?: number
  hasColors?(): boolean
  write(data: string | Uint8Array): boolean
  once(event: 'drain', listener: () => void): unknown
}

export interface CommandContext {
  config: Config
  /** The positional arguments. Their count has already been validated. */
  args: readonly string[]
  out: Output
  err: Output & NodeJS.WritableStream
  input: NodeJS.ReadableStream
  /** The parent process. Set only in the process of a `ChildNode`. */
  parent?: Parent
}

export interface ReadyInfo {
  number: number
  resp: string
  http: string
  directory: string
}

/** A child node's interface to the process that started it. */
export interface Parent {
  /** Resolves when the parent asks this node to stop, or exits. */
  stopped: Promise<void>
  ready(readyInfo: ReadyInfo): void
  /** Reports that the cluster has removed this node. */
  removed(): void
  /** Asks the parent to kill the node with this number. Set only in `caskade demo`, whose admin page can kill nodes. */
  killDemoNode?: (node: number) => void
}

export type Command = (context: CommandContext) => Promise<ExitCode>

/** Writes with backpressure. If the stream's buffer is full, returns a promise that resolves when it has drained. */
export function write(out: Output, data: string | Uint8Array): Promise<void> | undefined {
  if (out.write(data)) return undefined
  return new Promise((resolve) => out.once('drain', resolve))
}
