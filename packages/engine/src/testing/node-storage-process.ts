/**
 * Child process for the tests of the file system storage. Its arguments are a scenario, a file path and the mmap
 * setting (`auto` or `off`). The scenarios are:
 *
 * - `lock` locks the file, prints `locked`, and holds the lock until the process is killed.
 * - `die` kills the process right after a commit to a segment file.
 * - `sync` prints, as JSON, the result of each step around an fsync that the test makes fail.
 */
import type { CaskadeError } from '../errors/errors.js'
import { openNodeStorage } from '../io/node-storage.js'

const [scenario, path = '', mmap] = process.argv.slice(2)
const storage = openNodeStorage({ mmap: mmap as 'auto' | 'off' })

async function outcome(action: () => unknown): Promise<string> {
  try {
    await action()
    return 'done'
  } catch (error) {
    return (error as CaskadeError).code
  }
}

if (scenario === 'lock') {
  storage.lock(path, 'exclusive')
  console.log('locked')
  setInterval(() => {}, 1000)
} else if (scenario === 'die') {
  const segment = storage.createSegment(path, 65_536)
  segment.bytes.set(Buffer.from('committed'), 5000)
  segment.commit(5000, 5009)
  process.kill(process.pid, 'SIGKILL')
} else {
  const segment = storage.createSegment(path, 65_536)
  const steps = [
    () => segment.commit(0, 1),
    () => segment.syncLater(),
    () => segment.commit(0, 1),
    () => segment.syncLater(),
    () => segment.sync(),
    () => segment.close(),
  ]
  const codes: string[] = []
  for (const step of steps) codes.push(await outcome(step))
  console.log(JSON.stringify(codes))
}
