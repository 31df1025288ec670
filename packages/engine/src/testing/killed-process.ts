import { openStore } from '../index.js'

// Child process for Bitcask. With `write`, it partly fills a data file and kills itself. With `verify`, it opens the
// store and verifies it immediately.
const [action, directory = ''] = process.argv.slice(2)
const store = await openStore(directory, { store: 'bitcask' })
if (action === 'write') {
  for (let i = 0; i < 20_000; i++) store.putSync(Buffer.from(`key${i}`), Buffer.alloc(200, i))
  process.kill(process.pid, 'SIGKILL')
}
const { records, errors } = await store.verify()
process.stdout.write(JSON.stringify({ records, errors }))
await store.close()
