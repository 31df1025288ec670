// A short-lived process: opens a store, writes one key, closes it, and prints its CPU time in microseconds.
import { writeSync } from 'node:fs'
import { type ByteStoreRequest, byteStores } from './stores/byte-stores.js'

const request = JSON.parse(process.argv[2]!) as ByteStoreRequest
const store = await byteStores[request.subject]!(request)
await store.put(process.argv[3]!, Buffer.alloc(1000, process.pid))
await store.close()
process.on('exit', () => {
  const { user, system } = process.cpuUsage()
  writeSync(1, String(user + system))
})
