import { existsSync, realpathSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'

/** V8 flags for a server process. For the reasons, see docs/internals/design.md#v8-gets-few-threads. */
export const nodeFlags: string[] = ['--single-threaded-gc', '--v8-pool-size=1', '--no-maglev-osr']

/** Whether the runtime is Node.js itself, rather than Bun or Deno, which imitate it. */
export const isNode: boolean = process.versions.bun === undefined && process.versions.deno === undefined

/** Returns this process's runtime flags, plus each of `nodeFlags` that is not already set. */
export function withNodeFlags(): string[] {
  const isSet = (flag: string) => process.execArgv.some((arg) => arg.includes(flag.slice(2).split('=')[0]!))
  return [...process.execArgv, ...(isNode ? nodeFlags.filter((flag) => !isSet(flag)) : [])]
}

/**
 * Re-executes this process with `nodeFlags`, keeping its process id, signals and standard streams. Call it before
 * anything else. `program` is the path of the running script.
 *
 * V8 accepts these flags only at startup, and a shebang line cannot pass them portably, because BusyBox has no
 * `env -S`.
 */
export function restartWithNodeFlags(program: string): void {
  if (!isNode || process.execArgv.includes(nodeFlags[0]!)) return
  // Re-execute only a plain invocation. An exec would break a debugger, a process manager or a program that imported
  // this script.
  const isPlainInvocation = process.execArgv.length === 0 && process.send === undefined && isMain(program)
  // Node's permission model may forbid an exec.
  if (isPlainInvocation && process.platform !== 'win32' && process.permission === undefined)
    process.execve?.(process.execPath, [process.execPath, ...nodeFlags, ...process.argv.slice(1)], process.env)
  // Fall back to the most important part of `--single-threaded-gc`, which can be set while V8 is running.
  setFlagsFromString('--no-parallel-scavenge')
}

/** Whether `program` is the entry script. Symlinks are resolved, because npm installs commands as symlinks. */
const isMain = (program: string, path = process.argv[1] ?? ''): boolean =>
  existsSync(path) && realpathSync(path) === program
