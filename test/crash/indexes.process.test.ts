import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { indexesOf, openStore } from '@caskade/engine'
import { rounds } from '@caskade/engine/testing'
import { expect, onTestFinished, test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const main = fileURLToPath(new URL('index-child-main.js', import.meta.url))

async function killAndCheck(...args: string[]): Promise<void> {
  using directory = new TemporaryDirectory()
  for (let round = 0; round < rounds(6, 2); round++) {
    const child = spawn(process.execPath, [main, directory.path, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
    onTestFinished(() => void child.kill('SIGKILL'))
    const ended = once(child, 'exit')
    await Promise.race([once(child.stdout, 'data'), ended])
    await delay(Math.random() * 500)
    child.kill('SIGKILL')
    expect(await ended).toEqual([null, 'SIGKILL'])

    await using store = await openStore(directory.path)
    const indexes = indexesOf(store)
    await expect
      .poll(async () => (await indexes.list()).every(({ isReady }) => isReady), { timeout: 60_000 })
      .toBe(true)
    const records = [...store.scan({ keysOnly: true })].length
    expect(records).toBeGreaterThan(0)
    for (const { name } of await indexes.list()) {
      let [cursor, entries] = [undefined as string | undefined, 0]
      do {
        const step = await indexes.check(name, cursor)
        expect([...step.missing, ...step.extra].map(String), name).toEqual([])
        entries += step.entries
        cursor = step.cursor
      } while (cursor !== undefined)
      expect(entries, name).toBe(2 * records)
    }
  }
}

const patiently = { timeout: 300_000 }

test('after kill -9 during writes and builds, indexes have the entries of a full scan', patiently, () => killAndCheck())

test('that test finds it if writes forget the entries', patiently, async () => {
  await expect(killAndCheck('bug')).rejects.toThrow(/^lasting: expected .* to deeply equal/)
})
