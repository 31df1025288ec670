import { createHash } from 'node:crypto'
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { SeededRandom } from '@caskade/engine/testing'
import { callAll, writeBytes } from './bulk-commands.js'
import { addViolation, type LoadedCluster } from './loaded-cluster.js'
import type { NodeProcess } from './node-process.js'

// Records that never change. Their values cannot be compressed, so they can be found in a table. They expire in half a day.

const numbers = Array.from({ length: 3000 }, (_, i) => i)
const keyAt = (i: number): string => `marked:${String(i).padStart(4, '0')}`
const valueAt = (i: number): string => createHash('shake256', { outputLength: 300 }).update(String(i)).digest('base64')
/** A table begins with a dictionary, which has samples of its values. */
const dictionaryBytesMax = 70_000

/** The records exist as strong keys, and in the `lww` bucket if the run has one. */
const prefixesOf = ({ clients }: LoadedCluster): string[] =>
  clients.multiMaster ? ['', `${clients.prefix}lww/`] : ['']

export async function writeMarked(cluster: LoadedCluster): Promise<void> {
  for (const prefix of prefixesOf(cluster))
    await callAll(
      cluster,
      numbers.map((i) => ['SET', prefix + keyAt(i), valueAt(i), 'EX', '43200', ...(prefix === '' ? ['NX'] : [])]),
    )
}

export async function checkMarked(cluster: LoadedCluster, when: string): Promise<void> {
  for (const prefix of prefixesOf(cluster)) {
    const keys = numbers.map((i) => prefix + keyAt(i))
    const replies = await callAll(
      cluster,
      keys.map((key) => ['GET', key]),
    )
    const wrong = keys.filter((_, i) => replies[i]!.split('\r\n')[1] !== valueAt(i))
    if (wrong.length > 0)
      addViolation(cluster.findings, `${when}, ${wrong.length} records are lost or wrong, first ${wrong[0]}`)
  }
}

/** Writes the records into tables at all members, and reads them, so that their blocks have passed a check already. */
export async function flushMarked(cluster: LoadedCluster): Promise<void> {
  const { nodes } = cluster
  const missing = () => nodes.members.find((node) => [0, 1, 2].some((third) => !locationAt(node.directory, third)))
  await writeMarked(cluster)
  await nodes.until('a node has no table with the marked records', async () => {
    if (missing()) await writeBytes(cluster, 8 << 20)
    return missing()?.toString()
  })
  if (cluster.clients.multiMaster)
    await nodes.until('a node has no table with the marked multi-master records', async () => {
      const node = nodes.members.find((each) => !locationAt(bucketsOf(each), 0))
      await node?.ask('cluster/compaction', {})
      return node?.toString()
    })
  await checkMarked(cluster, 'before any damage')
}

export const bucketsOf = ({ directory }: NodeProcess): string => join(directory, 'cluster/node')

/** Finds a record from the middle of a third of the keys, so that different thirds share no block. Newer tables come first. */
function locationAt(directory: string, third: number): { key: string; path: string; at: number } | undefined {
  const tables = readdirSync(directory).filter((name) => name.endsWith('.sst'))
  for (const name of tables.sort().reverse()) {
    const path = join(directory, name)
    const bytes = readFileSync(path)
    for (const i of numbers.slice(1000 * third + 700, 1000 * third + 800)) {
      const at = bytes.indexOf(valueAt(i), dictionaryBytesMax)
      if (at >= 0) return { key: keyAt(i), path, at }
    }
  }
  return undefined
}

/** Flips one bit of a value in place, and returns which. Throws if a compaction removes the table meanwhile. */
export function flipMarked(node: NodeProcess, third: number, random: SeededRandom, directory = node.directory): string {
  const location = locationAt(directory, third)
  if (location === undefined) throw new Error(`no table of ${node} has a marked record`)
  const at = location.at + random.below(valueAt(0).length)
  const file = openSync(location.path, 'r+')
  writeSync(file, Uint8Array.of(readFileSync(file)[at]! ^ (1 << random.below(8))), 0, 1, at)
  closeSync(file)
  return `${location.key} at ${node}, in byte ${at} of ${basename(location.path)}`
}
