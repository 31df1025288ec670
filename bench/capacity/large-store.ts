// A closed store that several nodes start from, and its part of the page cache.
import { execFileSync } from 'node:child_process'
import { closeSync, cpSync, linkSync, openSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { hybridTimeOf } from '@caskade/engine'
import { map } from '@caskade/mmap'
import type { NodeProcess } from '../cluster/caskade-cluster.js'
import type { SteadyRun } from '../cluster/steady-run.js'
import { rounded, temporaryDirectory } from '../runner/index.js'

const isTable = (name: string): boolean => name.endsWith('.sst')
const tablesIn = (directory: string): string[] =>
  readdirSync(directory).flatMap((name) => (isTable(name) ? join(directory, name) : []))

/** Builds the last level directly. Overwrites of a third as many random keys then form the runs above it. */
export async function buildStore(node: NodeProcess, run: SteadyRun, keys: number): Promise<void> {
  await node.order({ fill: { keys, version: hybridTimeOf(Date.now()) }, write: { keys, count: keys / 3 } })
  await node.order({ flush: true })
  await run.settle()
  await node.close()
}

/** The copy shares the tables, and so their page cache. */
export function copyStore(store: string): Disposable & { path: string } {
  const copy = temporaryDirectory()
  for (const name of readdirSync(store))
    if (isTable(name)) linkSync(join(store, name), join(copy.path, name))
    else cpSync(join(store, name), join(copy.path, name), { recursive: true })
  return copy
}

/** No process may have the tables mapped. */
export function dropFromPageCache(store: string): void {
  for (const path of tablesIn(store)) execFileSync('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none'])
}

/** The part of the tables that is in the page cache. */
export function residentPercent(store: string): number {
  let [resident, all] = [0, 0]
  for (const path of tablesIn(store)) {
    let fd: number | undefined
    try {
      fd = openSync(path, 'r')
      const mapping = map(fd)
      const { residentPages, pages } = mapping.resident()
      mapping.close()
      resident += residentPages
      all += pages
    } catch {
      // A compaction has just removed or created it.
    }
    if (fd !== undefined) closeSync(fd)
  }
  return rounded((100 * resident) / Math.max(1, all), 1)
}
