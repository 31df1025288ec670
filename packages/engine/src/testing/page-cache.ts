import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { available, dropCached, releasePages } from '@caskade/mmap'

const tmpfsMagic = 0x0102_1994

/** Whether `evictFiles` and `diskCost` work in the temporary directory. */
export const canEvict = (): boolean =>
  available() && fs.existsSync('/proc/self/io') && fs.statfsSync(tmpdir()).type !== tmpfsMagic

/**
 * Drops a store's tables, segments and data files from the page cache, also those that this process has mapped. The
 * store must have no background job running, whose mappings could end meanwhile.
 */
export function evictFiles(directory: string): void {
  const isData = (path: string) => /\.(sst|log|data)$/.test(path)
  const real = fs.realpathSync(directory)
  for (const line of fs.readFileSync('/proc/self/maps', 'latin1').split('\n')) {
    if (!line.includes(real) || !isData(line)) continue
    const [from, to] = line.split(/[- ]/, 2).map((hex) => Number.parseInt(hex, 16)) as [number, number]
    releasePages({ address: from, length: to - from }, 0, to - from)
  }
  for (const name of fs.readdirSync(directory).filter(isData)) {
    const fd = fs.openSync(join(directory, name), 'r')
    fs.fdatasyncSync(fd)
    dropCached(fd, 0, fs.fstatSync(fd).size)
    fs.closeSync(fd)
  }
}

const counters = () => ({
  bytes: Number(/^read_bytes: (\d+)/m.exec(fs.readFileSync('/proc/self/io', 'latin1'))![1]),
  faults: Number(fs.readFileSync('/proc/thread-self/stat', 'latin1').split(') ')[1]!.split(' ')[9]),
})

/** Returns the bytes that the process reads from disk during `run`, and the major page faults of this thread. */
export async function diskCost(run: () => unknown): Promise<{ bytes: number; faults: number }> {
  const before = counters()
  await run()
  const after = counters()
  return { bytes: after.bytes - before.bytes, faults: after.faults - before.faults }
}
