// One phase of bench:backup, in a process of its own, so that its memory is its own.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { backup, newKeys, restore } from '@caskade/backup'
import { hybridTimeOf, openStore } from '@caskade/engine'
import { open } from 'caskade'
import { ownedRecords } from '../cluster/scale-records.js'

export type Phase = 'ingest' | 'base' | 'restore'

export interface PhaseFigures {
  seconds: number
  /** Of all threads. */
  cpuUs: number
  /** The most resident memory, without mapped files. */
  anonymousBytes: number
}

const [phase, directory, keys] = process.argv.slice(2) as [Phase, string, string]
const inside = (name: string) => join(directory, name)

const phases: Record<Phase, () => Promise<unknown>> = {
  async ingest() {
    await using store = await openStore(inside('data'))
    await store.ingest(ownedRecords(Number(keys), [true], hybridTimeOf(Date.now())))
  },
  async base() {
    const { writeKey, restoreKey } = newKeys()
    writeFileSync(inside('restore.key'), restoreKey)
    await using db = await open(inside('data'))
    await backup(db, inside('target'), { key: writeKey, once: true, bytesPerSecond: 0 })
  },
  restore: () => restore(inside('target'), inside('restored'), { key: readFileSync(inside('restore.key'), 'utf8') }),
}

let anonymousBytes = 0
const sampling = setInterval(() => {
  const kiB = Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))![1])
  anonymousBytes = Math.max(anonymousBytes, 1024 * kiB)
}, 20)
const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()]
await phases[phase]()
clearInterval(sampling)
const { user, system } = process.cpuUsage(cpuBefore)
const figures: PhaseFigures = { seconds: (performance.now() - startMs) / 1000, cpuUs: user + system, anonymousBytes }
process.send!(figures, () => process.disconnect())
