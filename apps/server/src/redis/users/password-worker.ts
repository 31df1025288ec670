import { scryptSync } from 'node:crypto'
import { parentPort } from 'node:worker_threads'

/*
 * The worker thread that computes scrypt. Node's asynchronous scrypt would occupy the thread pool that also runs
 * fsyncs.
 */

parentPort!.on('message', ({ salt, digest }: { salt: string; digest: string }) => {
  const hash = scryptSync(Buffer.from(digest, 'hex'), Buffer.from(salt, 'base64url'), 32, { N: 1 << 14, r: 8, p: 1 })
  parentPort!.postMessage(`scrypt:${salt}:${hash.toString('base64url')}`)
})
