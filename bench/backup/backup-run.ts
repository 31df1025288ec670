import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { backup, newKeys, restore } from '@caskade/backup'
import { hybridTimeOf, openStore } from '@caskade/engine'
import { open } from 'caskade'
import { ownedRecords } from '../cluster/scale-records.js'
import { diskBytes, residentBytes, rounded, timed } from '../runner/index.js'

export type PhaseRequest = { step: 'ingest' | 'base' | 'restore'; directory: string; keys: number }
/** `anonymousBytes`: the most resident memory, without mapped files. */
export type PhaseStats = { opsPerSec: number; cpuUsPerOp: number; anonymousBytes: number }

export async function* phase({ step, directory, keys }: PhaseRequest): AsyncGenerator<PhaseStats> {
  const inside = (name: string) => join(directory, name)
  const steps = {
    async ingest() {
      await using store = await openStore(inside('data'))
      await store.ingest(ownedRecords(keys, [true], hybridTimeOf(Date.now())))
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
  setInterval(() => {
    anonymousBytes = Math.max(anonymousBytes, residentBytes().anonymous)
  }, 20)
  const { us, cpuUs } = await timed(steps[step])
  const target = step === 'base' && { targetBytesPerKey: rounded(diskBytes(inside('target')) / keys) }
  yield { opsPerSec: Math.round((1e6 * keys) / us), cpuUsPerOp: rounded(cpuUs / keys), anonymousBytes, ...target }
}
