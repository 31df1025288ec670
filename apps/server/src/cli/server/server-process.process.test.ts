import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'

const program = `
import fs from 'node:fs'
import { constants } from 'node:perf_hooks'
import { MessagePort } from 'node:worker_threads'
import { openStore } from '@caskade/engine'
import { prepareServerProcess } from './server-process.js'

prepareServerProcess()
const found = { collections: 0, blockingCloses: 0, postedMappings: 0 }
const { closeSync } = fs
const { postMessage } = MessagePort.prototype
const hasMapping = (value) =>
  ArrayBuffer.isView(value)
    ? value.buffer instanceof ArrayBuffer && value.buffer.byteLength > 64 << 20
    : typeof value === 'object' && Object.values(value ?? {}).some(hasMapping)
MessagePort.prototype.postMessage = function (message, ...rest) {
  if (hasMapping(message)) found.postedMappings++
  postMessage.call(this, message, ...rest)
}

const store = await openStore(process.argv[1], { memtableBytes: 64 << 20, segmentGrowth: 1024 })
const value = Buffer.alloc(100_000)
await store.put(Buffer.from('first'), value)
gc()
new PerformanceObserver((list) => {
  for (const { detail } of list.getEntries())
    if (detail.flags & constants.NODE_PERFORMANCE_GC_FLAGS_ALL_EXTERNAL_MEMORY) found.collections++
}).observe({ entryTypes: ['gc'] })
fs.closeSync = (fd) => {
  if (fs.readlinkSync('/proc/self/fd/' + fd).includes('.log')) found.blockingCloses++
  closeSync(fd)
}
// Each flush maps a new segment of 64 MiB.
for (let i = 0; i < 8; i++) {
  await store.put(Buffer.from('key' + i), value)
  await store.deleteRange({ prefix: Buffer.from('key1') })
  await store.flush()
}
await store.compactRange()
await store.close()
console.log(JSON.stringify(found))
`

test.runIf(process.platform === 'linux')(
  'in a server, new files cause no full collections and no blocking close, and no job copies a mapping',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'caskade-steady-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const args = ['--expose-gc', '--max-old-space-size=4096', '--input-type=module', '-e', program, directory]
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
    expect(JSON.parse(stdout)).toEqual({ collections: 0, blockingCloses: 0, postedMappings: 0 })
  },
)
