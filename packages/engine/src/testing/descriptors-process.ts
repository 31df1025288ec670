import fs from 'node:fs'
import { openStore } from '../index.js'

// Child process, run with a low file descriptor limit. It uses a store while no descriptor is free and afterwards, and
// prints the results as JSON.
const [directory = '', backend] = process.argv.slice(2)
const options = { store: backend === 'bitcask' ? 'bitcask' : 'lsm' } as const
const key = (i: number) => Buffer.from(`key${i}`)

function takeAll(): () => void {
  const taken: number[] = []
  try {
    for (;;) taken.push(fs.openSync('/dev/null', 'r'))
  } catch {
    return () => {
      for (const fd of taken) fs.closeSync(fd)
    }
  }
}

const codeOf = (failed: Promise<unknown>) =>
  failed.then(
    () => 'none',
    (error: Error & { code?: string }) => `${error.code} ${/EMFILE|\bthread\b/.exec(error.message)?.[0]}`,
  )

const results: Record<string, unknown> = {}
const first = await openStore(directory, options)
for (let i = 0; i < 100; i++) first.putSync(key(i), key(i))
await first.close()

let closeAll = takeAll()
results.opening = await codeOf(openStore(directory, options))
closeAll()

const store = await openStore(directory, options)
for (let i = 100; i < 200; i++) store.putSync(key(i), key(i))
closeAll = takeAll()
for (let i = 200; i < 300; i++) store.putSync(key(i), key(i))
results.read = Buffer.from(store.getSync(key(250)) ?? []).toString()
results.flushing = await codeOf(store.flush())
results.stillRead = Buffer.from(store.getSync(key(5)) ?? []).toString()
closeAll()
await store.close()

const last = await openStore(directory, options)
results.kept = Array.from({ length: 300 }, (_, i) => last.getSync(key(i))).filter((value) => value !== undefined).length
last.putSync(key(300), key(300))
await last.close()
process.stdout.write(JSON.stringify(results))
