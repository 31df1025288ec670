// For `node --import`: while a file exists, no sync of the thread pool or of a worker returns.
import fs from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const hangs = (): boolean => fs.existsSync(process.env.HANGING_SYNC_FILE!)
const pollMs = 50

for (const name of ['fdatasync', 'fsync'] as const) {
  const [later, blocking] = [fs[name], fs[`${name}Sync`]]
  const heldLater = (fd: number, done: fs.NoParamCallback): void => {
    if (hangs()) setTimeout(heldLater, pollMs, fd, done)
    else later(fd, done)
  }
  const heldBlocking = (fd: number): void => {
    // A blocked main thread is the fault `pause`.
    while (!isMainThread && hangs()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pollMs)
    blocking(fd)
  }
  Object.assign(fs, { [name]: heldLater, [`${name}Sync`]: heldBlocking })
}
