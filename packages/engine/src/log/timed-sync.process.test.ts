import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'

/** Prints each fsync that the main thread starts or waits for after the first write. It never closes its store. */
const program = (options: string) => `
  import fs from 'node:fs'
  import { setTimeout } from 'node:timers/promises'
  import { openStore } from '${new URL('../index.js', import.meta.url)}'
  const store = await openStore(process.argv[1], { syncIntervalMs: 20, ...${options} })
  const put = () => store.putSync(Buffer.from('key'), Buffer.from('value'))
  put()
  await store.sync()
  let count = 0
  for (const name of ['fsync', 'fsyncSync', 'fdatasync', 'fdatasyncSync']) {
    const real = fs[name]
    fs[name] = (...args) => (count++, fs.writeSync(1, name + ' '), real(...args))
  }
  put()
  while (count === 0) await setTimeout(10)
  await store.sync()
  await setTimeout(100)
  // No timer can fire after this write.
  process.once('beforeExit', put)`

test.each(['{}', "{ mmap: 'off' }", "{ store: 'bitcask' }", '{ encryption: { keys: [Buffer.alloc(32, 1)] } }'])(
  'a store with the options %s syncs once in the background, lets its program end, and syncs then',
  (options) => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'caskade-timed-sync-'))
    const args = ['--input-type=module', '-e', program(options), directory.path]
    expect(execFileSync(process.execPath, args, { encoding: 'utf8' })).toBe('fdatasync fdatasyncSync ')
  },
)
