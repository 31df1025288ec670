// Maps 20 GiB of sparse files, one after the other, and prints what address-pool.process.test.ts checks.
import { closeSync, ftruncateSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Mapping, map } from '../index.js'

const directory = process.argv[2]!
const fileBytes = 64 << 20
const offset = 5000

const maps = (): string[] => readFileSync('/proc/self/maps', 'latin1').split('\n')
const addressBytes = (): number =>
  Number(/VmSize:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))![1]) * 1024

/** Creates and maps a sparse file whose first mapped byte is `mark`. */
function mapNew(mark: number, length: number): Mapping {
  const path = join(directory, 'file')
  const fd = openSync(path, 'w+')
  ftruncateSync(fd, offset + length)
  writeSync(fd, Uint8Array.of(mark), 0, 1, offset)
  const mapping = map(fd, { pooled: true, offset, access: mark % 2 === 0 ? 'read' : 'write' })
  closeSync(fd)
  rmSync(path)
  return mapping
}

async function collect(): Promise<void> {
  globalThis.gc!()
  await delay(1)
}

const open = mapNew(255, 100)
const before = { entries: maps().length, bytes: addressBytes() }
const stale: Uint8Array[] = []
const seen = new WeakSet<ArrayBufferLike>()
const found = { buffers: 0, wrongBytes: 0, staleBytes: 0 }

function useFile(number: number): void {
  const mark = 1 + (number % 200)
  const mapping = mapNew(mark, number % 3 === 0 ? fileBytes : number)
  const { bytes } = mapping
  if (!seen.has(bytes.buffer)) found.buffers++
  seen.add(bytes.buffer)
  if (bytes[0] !== mark || open.bytes[0] !== 255) found.wrongBytes++
  found.staleBytes += stale.filter((array) => array[0] !== 0).length
  if (number % 100 === 0) stale.push(bytes.subarray(0, 1))
  mapping.close({ detach: false })
}

for (let number = 0; number < 960; number++) {
  useFile(number)
  if (number % 30 === 0) await collect()
}
const newEntries = maps().length - before.entries
const files = maps().filter((line) => line.includes(directory)).length
stale.length = 0
// Allow for the pool's current range, which is never released.
const isReleased = (): boolean => addressBytes() - before.bytes < 3 * 2 ** 30
for (let tries = 0; tries < 200 && !isReleased(); tries++) await collect()
console.log(JSON.stringify({ ...found, newEntries, files, isGivenBack: isReleased() }))
