import { existsSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setFlagsFromString } from 'node:v8'

/** For the process of a node. Why: docs/design.md#v8-gets-few-threads. */
export const nodeFlags: string[] = ['--single-threaded-gc', '--v8-pool-size=1']

/** Not Bun or Deno, which imitate it. */
export const isNode: boolean = process.versions.bun === undefined && process.versions.deno === undefined

/** The flags of this process, and those of `nodeFlags` that it has no value for. */
export function withNodeFlags(): string[] {
  const isSet = (flag: string) => process.execArgv.some((arg) => arg.includes(flag.slice(2).split('=')[0]!))
  return [...process.execArgv, ...(isNode ? nodeFlags.filter((flag) => !isSet(flag)) : [])]
}

/**
 * V8 takes these flags only at its start, and the first line of a script cannot portably give any: BusyBox has no `env -S`.
 * So the process replaces itself with one that has them, and keeps its id, its signals and its standard streams. Call this
 * before anything else. `program`: the path of the running script.
 */
export function restartWithNodeFlags(program: string): void {
  if (!isNode || process.execArgv.includes(nodeFlags[0]!)) return
  // A debugger, a process manager or a program that has imported this one would not survive it.
  const isPlain = process.execArgv.length === 0 && process.send === undefined && isMain(program)
  if (isPlain && process.platform !== 'win32')
    replaceProcess([process.execPath, ...nodeFlags, ...process.argv.slice(1)])
  // The part of `--single-threaded-gc` that matters most, and that may change while V8 runs.
  setFlagsFromString('--no-parallel-scavenge')
}

/** npm installs a command as a link. */
const isMain = (program: string, path = process.argv[1] ?? ''): boolean =>
  existsSync(path) && realpathSync(path) === program

/** Returns only if it is not possible. */
function replaceProcess(args: string[]): void {
  try {
    // Since Node 22.15.
    const { execve } = process as { execve?: (path: string, args: string[], env: object) => never }
    if (execve !== undefined) execve(process.execPath, args, process.env)
    const libc = (createRequire(import.meta.url)('koffi') as typeof import('koffi')).load(null)
    // Node has set the standard streams to be closed by exec.
    const [fcntl, setDescriptorFlags] = [libc.func('int fcntl(int fd, int command, ...)'), 2]
    for (const fd of [0, 1, 2]) fcntl(fd, setDescriptorFlags, 'int', 0)
    libc.func('int execv(const char *path, const char **args)')(process.execPath, [...args, null])
  } catch {
    // koffi is optional.
  }
}
