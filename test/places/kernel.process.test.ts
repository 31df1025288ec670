import { execFile } from 'node:child_process'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { caskadePath } from '@caskade/server/processes'
import { expect, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const opens = `const { historyOf, indexesOf, openStore, valueTag } = await import('@caskade/engine')
  const store = await openStore(process.argv[1], { memtableBytes: 256 << 10, encryption: { keys: ['5c'.repeat(32)] } })
  const keyOf = (i) => Buffer.from('order:' + i)
  const valueOf = (i) => Buffer.from(JSON.stringify({ customer: i % 7, note: 'x'.repeat(i === 5 ? 2e6 : i % 200) }))`
const writes = `${opens}
  await historyOf(store).set({})
  await indexesOf(store).create('by-customer', { prefix: 'order:', paths: ['customer'] })
  for (let i = 0; i < 3000; i++) await store.put(keyOf(i), valueOf(i), { expiresAt: Date.now() + 3e6, tag: valueTag.json })
  await store.compactRange()
  const { details } = store.stats()
  console.log(details['lsm.recordsByKernel'] / (details['lsm.recordsFlushed'] + details['lsm.recordsCompacted']))
  await store.close()`
const reads = `${opens}
  let right = 0
  for (let i = 0; i < 3000; i++) right += valueOf(i).equals(store.getSync(keyOf(i)))
  console.log(right, (await store.verify()).records > 6000)
  await store.close()`

async function run(program: string, directory: string, flags: string[] = []) {
  const args = [...flags, '--input-type=module', '-e', program, directory]
  return (await promisify(execFile)(process.execPath, args, { cwd: dirname(caskadePath) })).stdout.trim()
}

test.each([
  ['all records go through the kernel', [], '1'],
  ['JavaScript does the work where there is no WebAssembly', ['--jitless'], '0'],
])('with history, an index, expiry and encryption, %s', async (_, flags, share) => {
  using directory = new TemporaryDirectory()
  expect(await run(writes, directory.path, flags)).toBe(share)
  expect(await run(reads, directory.path)).toBe('3000 true')
})

test.runIf(process.platform === 'linux')('the kernel leaves a limited address space to threads and files', async () => {
  using directory = new TemporaryDirectory()
  const args = ['-c', 'ulimit -v 13000000; exec "$@"', 'sh', process.execPath, '--input-type=module', '-e', writes]
  const { stdout } = await promisify(execFile)('sh', [...args, directory.path], { cwd: dirname(caskadePath) })
  expect(stdout).toBe('0\n')
})
