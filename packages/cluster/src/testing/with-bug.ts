import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { takeBrokenInvariants } from '@caskade/engine/testing'
import type { changeTopology } from '../coordination/topology-change.js'
import type { CoordinatedNode } from '../node/coordinated-node.js'
import type { planRecopy } from '../rebalance/recopy-policy.js'
import type { Locks } from '../strong/journal/locks.js'
import type { runStep } from '../strong/transactions/transaction-steps.js'
import { Violation } from './checked-partition.js'
import type { ClockModules } from './clock-history.js'
import type { StrongBug } from './strong-bugs.js'
import type { StrongModules } from './strong-cluster.js'
import type { TransactionModules } from './transaction-world.js'

interface Modules extends StrongModules, TransactionModules {
  readonly runStep: typeof runStep
  readonly Locks: typeof Locks
}

/** `before` is called ahead of each injection. `npm run mutate` uses it to skip the rest of the test. */
export const bugInjection: { before?: () => void } = {}

/** The folders with the layers of strong partitions that sit above the journal. */
const commandFolders = ['strong/commands', 'strong/listing', 'strong/transactions', 'strong/partitions']

export const withStrongBug = (bug: StrongBug): Promise<Modules> =>
  withBug(
    bug,
    ['strong/journal', ...commandFolders, 'port'],
    [
      'strong/journal/strong-node',
      'strong/journal/locks',
      'port/partition-config',
      'strong/partitions/strong-partitions',
      'strong/transactions/transaction-steps',
    ],
  )

/**
 * Runs a history with a deliberate bug, and returns whether a checker or an invariant has detected it. Any other error
 * is rethrown.
 */
export function isDetected(run: () => void): boolean {
  try {
    run()
    return takeBrokenInvariants().length > 0
  } catch (error) {
    if (takeBrokenInvariants().length > 0 || error instanceof Violation) return true
    throw error
  }
}

const multiMasterFolders = [
  'multi-master/causality',
  'multi-master/convergence',
  'coordination',
  'membership',
  'node',
  'rebalance',
  'multi-master/packed',
  'multi-master/replication',
  'wire',
]

export const withMultiMasterBug = (bug: StrongBug): Promise<{ CoordinatedNode: typeof CoordinatedNode }> =>
  withBug(bug, multiMasterFolders, ['node/coordinated-node'])

export const withStrongNodeBug = (bug: StrongBug): Promise<{ CoordinatedNode: typeof CoordinatedNode }> =>
  withBug(bug, ['node', 'strong/journal', ...commandFolders], ['node/coordinated-node'])

export const withHealthBug = (bug: StrongBug): Promise<{ CoordinatedNode: typeof CoordinatedNode }> =>
  withBug(bug, ['node', 'health', 'rebalance', ...commandFolders], ['node/coordinated-node'])

export const withClockBug = (bug: StrongBug): Promise<ClockModules> =>
  withBug(bug, ['health'], ['health/health', 'health/cluster-clock'])

export const withZoneBug = (bug: StrongBug): Promise<{ CoordinatedNode: typeof CoordinatedNode }> =>
  withBug(bug, ['node', 'coordination', 'rebalance', 'relay', ...commandFolders], ['node/coordinated-node'])

export const withRecopyBug = (
  bug: StrongBug,
): Promise<{ planRecopy: typeof planRecopy; changeTopology: typeof changeTopology }> =>
  withBug(bug, ['coordination', 'placement', 'rebalance'], ['rebalance/recopy-policy', 'coordination/topology-change'])

/**
 * Imports `paths` from a temporary copy of the compiled modules in `folders`, with the bug's text replaced. The copy is
 * one directory deeper than the originals, so imports of other folders are rewritten.
 */
async function withBug<T>({ file, text, instead }: StrongBug, folders: string[], paths: string[]): Promise<T> {
  bugInjection.before?.()
  const original = fileURLToPath(new URL('..', import.meta.url))
  const copy = mkdtempSync(join(original, 'with-bug-'))
  let found = 0
  try {
    for (const folder of folders) {
      mkdirSync(join(copy, folder), { recursive: true })
      const isCopied = (path: string) => folders.includes(posix.dirname(posix.join(folder, path)))
      const fromCopy = (path: string) =>
        isCopied(path) ? path : posix.relative(`/copy/${folder}`, posix.join('/', folder, path))
      for (const name of readdirSync(join(original, folder)).filter((each) => /^[^.]+\.js$/.test(each))) {
        const code = readFileSync(join(original, folder, name), 'utf8')
          .replace(/^\/\/# sourceMappingURL.*/m, '')
          .replace(/(?<=from ')\.\.\/[^']+/g, fromCopy)
        const parts = name === file ? code.split(text) : [code]
        found += parts.length - 1
        writeFileSync(join(copy, folder, name), parts.join(instead))
      }
    }
    if (found !== 1) throw new Error(`${file} has ${found} times: ${text}`)
    const load = (path: string) => import(pathToFileURL(join(copy, path)).href)
    return Object.assign({}, ...(await Promise.all(paths.map((path) => load(`${path}.js`)))))
  } finally {
    rmSync(copy, { recursive: true })
  }
}
