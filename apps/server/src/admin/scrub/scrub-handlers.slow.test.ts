import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openStore, type Store } from '@caskade/engine'
import { realRuntime, Tasks } from '@caskade/engine/internal'
import { SimulatedRuntime } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { LocalMember } from '../../routing/member/local-member.js'
import { ReplacedRecords } from './replaced-records.js'
import { ScrubHandlers } from './scrub-handlers.js'

test('a node whose clock was ahead says up to which time its records may have expired', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-scrub-'))
  let nowMs = Date.UTC(2030, 0)
  const clock = () => nowMs
  const records = await openStore(directory, { clock })
  onTestFinished(async () => {
    await records.close()
    rmSync(directory, { recursive: true })
  })
  const expiresAt = nowMs + 600_000
  await records.put(Buffer.from('key'), Buffer.from('value'), { expiresAt })
  nowMs += 3_600_000
  expect(await records.get(Buffer.from('key'))).toBeUndefined()
  nowMs -= 3_600_000

  const strong = { store: { records, partitionOf: () => 0 }, appliedEntry: () => ({ number: 1, time: 0 }) }
  const localMember = { clock, node: { strong }, unlessDamaged: (read: () => unknown) => read() }
  const handlers = new ScrubHandlers(records, localMember as unknown as LocalMember, new Tasks(realRuntime))
  const marks = handlers.marks({ range: { after: '', livesUntilMs: nowMs }, canWait: false, partitions: [0] })
  const [, reading] = marks!.answer!.readings[0]!
  expect(reading.marks).toEqual([])
  expect(reading.livesUntilMs).toBeGreaterThanOrEqual(expiresAt)
})

test('the handlers forget the saved records of a scrub after the idle timeout has closed them', async () => {
  const runtime = new SimulatedRuntime()
  const close = vi.spyOn(ReplacedRecords.prototype, 'close')
  onTestFinished(() => close.mockRestore())
  const handlers = new ScrubHandlers({ directory: 'never-created' } as Store, undefined, new Tasks(runtime))
  handlers.keep({ beganAt: 1, step: 1, keys: [] })
  await runtime.advance(600_000)
  await close.mock.results[0]!.value
  await handlers.close()
  expect(close).toHaveBeenCalledTimes(1)
})
