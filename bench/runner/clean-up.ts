import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const directories: string[] = []
const remove = (path: string): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 })

/** Kills the child when this process ends, also after a failure or a signal. */
export function endWithBench<Child extends ChildProcess>(child: Child): Child {
  const kill = (): boolean => child.kill('SIGKILL')
  process.prependListener('exit', kill)
  child.once('exit', () => process.off('exit', kill))
  return child
}

/** It is removed when it is disposed, or else when this process ends. */
export function temporaryDirectory(parent = tmpdir()): Disposable & { path: string } {
  const path = mkdtempSync(join(parent, 'caskade-bench-'))
  // Not at the import: the listeners that kill servers must come first.
  if (directories.push(path) === 1) process.once('exit', () => directories.forEach(remove))
  return { path, [Symbol.dispose]: () => remove(path) }
}
