import { fstatSync, writeFileSync } from 'node:fs'
import { Writable } from 'node:stream'
import { exitCode } from './exit-code.js'
import type { ProgramStreams } from './program.js'

/** Node's own stream for a file ignores a partial write, so output that a full disk has cut would count as written. */
const fileOutput = () =>
  new Writable({
    write(chunk: Buffer, _encoding, done) {
      try {
        writeFileSync(1, chunk)
      } catch (error) {
        return done(error as Error)
      }
      done()
    },
  })

/** Returns the streams of this process. A command ends if its output fails, but a node keeps running. */
export function standardStreams(isNode: boolean): ProgramStreams {
  const out: Writable = !isNode && fstatSync(1).isFile() ? fileOutput() : process.stdout
  // A message that cannot be shown must not change the exit code.
  const err = process.stderr.on('error', () => {})
  out.on('error', (error: NodeJS.ErrnoException) => {
    if (isNode) return
    // A reader that closes the pipe early, as in `caskade scan | head`, is not a failure.
    if (error.code === 'EPIPE') process.exit(exitCode.ok)
    err.write(
      `caskade: cannot write to standard output (${error.message}): the output is incomplete, but changes are not undone\n`,
    )
    process.exit(exitCode.failed)
  })
  return { out, err, input: process.stdin }
}
