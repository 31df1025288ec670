// This module must load on any Node that has ES modules, so it has its own entry and uses no newer syntax.
import { setFlagsFromString } from 'node:v8'

const majorMin = 26

/** Bun and Deno report the version of Node that they imitate, which may be older. */
const isNode = (): boolean => process.versions.bun === undefined && process.versions.deno === undefined

function oldNodeMessage(): string | undefined {
  if (!isNode() || Number.parseInt(process.versions.node, 10) >= majorMin) return undefined
  return (
    `Caskade needs Node ${majorMin} or newer; this is Node ${process.versions.node} (${process.execPath}). ` +
    'Install a current release from https://nodejs.org/'
  )
}

/** Throws on a Node that is too old. npm only warns about `engines`. */
export function checkNodeVersion(): void {
  const message = oldNodeMessage()
  if (message !== undefined) throw new Error(message)
}

/** Ends a command with one line on a Node that is too old. Call it before loading the rest of the command. */
export function exitOnOldNode(): void {
  const message = oldNodeMessage()
  if (message === undefined) return
  console.error(message)
  process.exit(1)
}

/**
 * Keeps V8 14.6 from miscompiling loops: see CONTRIBUTING.md#a-bug-of-v8. It is for commands, because a library must not
 * set flags. Call it after loading the command: Node's own modules load at half the speed once a flag has changed.
 */
export function avoidMiscompiledLoops(): void {
  // `--no-maglev-osr` costs less, but is safe only at startup. Set later, it aborts a process that is compiling a loop.
  if (isNode() && !process.execArgv.includes('--no-maglev-osr')) setFlagsFromString('--no-maglev-inlining')
}
