import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** This process's memory cgroup with cgroup v1. With v2, only a cgroup without processes can limit its children. */
export function ownMemoryCgroup(): string {
  const list = existsSync('/proc/self/cgroup') ? readFileSync('/proc/self/cgroup', 'utf8') : ''
  return join('/sys/fs/cgroup/memory', /^\d+:memory:(.*)$/m.exec(list)?.[1] ?? '')
}

/** Creates a cgroup below `parent` that limits memory, including the page cache, and allows no swap. */
export function memoryCgroup(parent: string, limitBytes: number): Disposable & { path: string } {
  const path = join(parent, `caskade-bench-${process.pid}`)
  mkdirSync(path)
  const settings = {
    'memory.max': limitBytes,
    'memory.swap.max': 0,
    'memory.limit_in_bytes': limitBytes,
    'memory.swappiness': 0,
  }
  const known = Object.entries(settings).filter(([name]) => existsSync(join(path, name)))
  if (known.length === 0) {
    rmdirSync(path)
    throw new Error(`${parent} is no cgroup whose children have the memory controller`)
  }
  for (const [name, value] of known) writeFileSync(join(path, name), String(value))
  return { path, [Symbol.dispose]: () => rmdirSync(path) }
}
