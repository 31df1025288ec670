import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openRecordLog } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import { lendingLog } from '@caskade/engine/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LogBacklog } from './log-backlog.js'

const until = <T>(get: () => T) => vi.waitUntil(get, { timeout: 60_000, interval: 5 })

function start(directory: string, onUnreadable = () => {}) {
  const backlog = new LogBacklog(
    {
      directory,
      bytesMax: 100,
      runtime: realRuntime,
      encryption: undefined,
      wake: () => {},
      onUnreadable,
    },
    async (...parameters) => lendingLog(await openRecordLog(...parameters)),
  )
  onTestFinished(() => backlog.close())
  return backlog
}

async function withThreeChunks() {
  const parent = mkdtempSync(join(tmpdir(), 'caskade-backlog-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const directory = join(parent, 'backlog')
  const backlog = start(directory)
  expect([backlog.stored(), existsSync(directory)]).toEqual([[], false])
  await until(() => backlog.open())
  for (const number of [1, 2, 3]) {
    const entries = [{ term: 1, time: number, writes: Buffer.from(`writes ${number}`) }]
    backlog.append({ partition: 0, before: { number: number - 1, term: 1 }, last: { number, term: 1 }, entries })
  }
  await until(() => backlog.sync())
  expect(backlog.hasFreeSpace()).toBe(false)
  await backlog.close()
  return directory
}

function damage(directory: string, text: string) {
  for (const name of readdirSync(directory).filter((each) => each.endsWith('.log'))) {
    const bytes = readFileSync(join(directory, name))
    if (bytes.includes(text))
      writeFileSync(join(directory, name), bytes.fill(0, bytes.indexOf(text), bytes.indexOf(text) + 1))
  }
}

test('a start leaves out a damaged chunk, and a read notices later damage', async () => {
  const directory = await withThreeChunks()
  damage(directory, 'writes 2')
  const backlog = start(directory)
  const stored = await until(() => backlog.stored())
  const entries = stored.map(({ offset }) => backlog.read(offset).entries[0]!)
  expect(entries.map(({ time, writes }) => [time, Buffer.from(writes).toString()])).toEqual([
    [1, 'writes 1'],
    [3, 'writes 3'],
  ])
  damage(directory, 'writes 1')
  expect(() => backlog.read(stored[0]!.offset)).toThrow(expect.objectContaining({ code: 'CASKADE_CORRUPTION' }))
})

test('a backlog that cannot be opened is reported, and begins anew', async () => {
  const directory = await withThreeChunks()
  for (const name of readdirSync(directory)) writeFileSync(join(directory, name), 'garbage')
  const onUnreadable = vi.fn()
  const backlog = start(directory, onUnreadable)
  expect(await until(() => backlog.stored())).toEqual([])
  await until(() => backlog.open())
  expect([onUnreadable.mock.calls.length, backlog.bytes]).toEqual([1, 0])
})
