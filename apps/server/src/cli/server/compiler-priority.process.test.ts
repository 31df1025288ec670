import { execFileSync } from 'node:child_process'
import { getPriority } from 'node:os'
import { expect, test } from 'vitest'
import { nodeFlags } from '../../node-flags.js'

/**
 * Keeps V8's compiler busy, and returns the indexes of the threads whose niceness has changed. The compiler is the
 * third thread.
 */
function loweredThreads(afterCpuMs: number) {
  const script = `
    import fs from 'node:fs'
    import os from 'node:os'
    import { lowerCompilerPriority } from ${JSON.stringify(new URL('./compiler-priority.js', import.meta.url).href)}
    const threads = fs.readdirSync('/proc/self/task').map(Number)
    const ticksOf = (id) => +fs.readFileSync('/proc/self/task/' + id + '/stat', 'latin1').split(') ')[1].split(' ')[11]
    for (let i = 0; !threads.slice(1).some((id) => ticksOf(id) > 10); i++)
      new Function('let sum = ' + i + '; for (let i = 0; i < 2e5; i++) sum ^= Math.imul(sum, i); return sum')()
    const before = os.getPriority()
    lowerCompilerPriority(${afterCpuMs})
    console.log(JSON.stringify(threads.flatMap((id, i) => (os.getPriority(id) === before ? [] : i))))`
  return JSON.parse(
    execFileSync(process.execPath, [...nodeFlags, '--input-type=module', '-e', script], { encoding: 'utf8' }),
  )
}

test.runIf(process.platform === 'linux' && getPriority() < 10)(
  'only the compiler gets a lower priority, and not at the start',
  () => {
    expect([loweredThreads(0), loweredThreads(1e9)]).toEqual([[2], []])
  },
)
