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
  /** The positional arguments; their number is checked. */
  args: readonly string[]
  out: Output
  err: Output & NodeJS.WritableStream
  input: NodeJS.ReadableStream
  /** Only in the process of a `ChildNode`. */
  parent?: Parent
}

export interface ReadyInfo {
  number: number
  resp: string
  http: string
  directory: string
}

/** The process that has started this node and others. */
export interface Parent {
  /** Resolves when all its nodes are to stop. */
  stopped: Promise<void>
  ready(readyInfo: ReadyInfo): void
  /** The cluster has removed this node. */
  removed(): void
  /** See `NodeConfig`. */
  killDemoNode?: (node: number) => void
}

export type Command = (context: CommandContext) => Promise<ExitCode>

/** Writes; the promise resolves when the stream takes more. */
export function write(out: Output, data: string | Uint8Array): Promise<void> | undefined {
  if (out.write(data)) return undefined
  return new Promise((resolve) => out.once('drain', resolve))
}
