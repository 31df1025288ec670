import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { type CaskadeError, openStore, type Store } from '../index.js'
import { canMount } from './can-mount.js'
import { rounds } from './rounds.js'
import { SeededRandom } from './seeded-random.js'

const key = (i: number) => Buffer.from(`key ${String(i).padStart(5, '0')}`)
const keys = 3000
const run = (command: string, ...args: string[]) => execFileSync(command, args)

/** A value of 4 KB that does not compress. The same seed gives the same value. */
function valueFrom(seed: number): Buffer {
  const random = new SeededRandom(seed)
  const words = new Uint32Array(1024)
  for (let i = 0; i < words.length; i++) words[i] = random.next() * 2 ** 32
  return Buffer.from(words.buffer)
}

/** Functions that mount a small volume. At this size ext4 uses 1 KiB blocks, which are smaller than a memory page. */
const volumes = {
  tmpfs: (directory: string) => run('mount', '-t', 'tmpfs', '-o', 'size=12m', 'tmpfs', directory),
  ext4: (directory: string) => {
    const image = `${directory}.image`
    fs.writeFileSync(image, '')
    fs.truncateSync(image, 14 << 20)
    run('mkfs.ext4', '-q', '-O', '^has_journal', '-m', '0', image)
    run('mount', '-o', 'loop', image, directory)
    fs.rmSync(image)
  },
}
const cases = [
  ['lsm', 'ext4'],
  ['bitcask', 'tmpfs'],
  ['lsm', 'tmpfs'],
  ['bitcask', 'ext4'],
] as const

describe.skipIf(!canMount()).each(cases)('%s on a small volume with %s', (kind, volume) => {
  let directory = ''
  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), 'caskade-volume-'))
    volumes[volume](directory)
  })
  afterEach(() => {
    run('umount', directory)
    fs.rmdirSync(directory)
  })

  const open = () => openStore(join(directory, 'store'), { store: kind })

  /** Overwrites random keys until a value is refused. */
  async function fill(store: Store, model: Map<number, number>, random: SeededRandom): Promise<void> {
    for (let i = 0; i < 20_000; i++) {
      const at = random.below(keys)
      const seed = random.below(2 ** 32)
      try {
        await store.put(key(at), valueFrom(seed))
        model.set(at, seed)
      } catch (error) {
        expect((error as CaskadeError).code).toBe('CASKADE_DISK_FULL')
        expectValue(store, model, at)
        return
      }
    }
    expect.unreachable('the volume was never full')
  }

  /** Fills the volume to the last block, as another program might. Returns the path of the filler file. */
  function takeRest(): string {
    const path = join(directory, 'other')
    for (const bytes of [65_536, 1024]) {
      try {
        for (;;) fs.appendFileSync(path, Buffer.alloc(bytes))
      } catch (error) {
        expect((error as NodeJS.ErrnoException).code).toBe('ENOSPC')
      }
    }
    return path
  }

  function expectValue(store: Store, model: ReadonlyMap<number, number>, at: number): void {
    const seed = model.get(at)
    const found = store.getSync(key(at))
    assert.equal(found && Buffer.compare(found, valueFrom(seed!)) === 0, seed === undefined ? undefined : true)
  }

  test('opens after a kill when another program has taken the last free block', async () => {
    const { href } = new URL('../index.js', import.meta.url)
    const script = `const { openStore } = await import('${href}')
      const store = await openStore('${join(directory, 'store')}', { store: '${kind}' })
      for (let i = 0; i < 100; i++) store.putSync(Buffer.from('key ' + i), Buffer.alloc(1000, i))
      process.kill(process.pid, 'SIGKILL')`
    const { signal } = spawnSync(process.execPath, ['--input-type=module', '-e', script], { stdio: 'inherit' })
    expect(signal).toBe('SIGKILL')
    takeRest()
    const store = await open()
    for (let i = 0; i < 100; i++) expect(store.getSync(Buffer.from(`key ${i}`))).toEqual(Buffer.alloc(1000, i))
    await store.close()
  })

  test('when it is full, deletions, clear, close and open work, and puts work again later', async () => {
    const random = new SeededRandom(kind === 'lsm' ? 1 : 2)
    const model = new Map<number, number>()
    let store = await open()
    for (let round = 0; round < rounds(50, 3); round++) {
      await fill(store, model, random)
      const other = random.chance(0.5) ? takeRest() : undefined
      if (random.chance(0.5)) {
        await store.close()
        store = await open()
      }
      if (random.chance(0.3)) {
        await store.clear()
        model.clear()
      } else {
        for (const at of [...model.keys()].filter(() => random.chance(0.6))) {
          await store.delete(key(at))
          model.delete(at)
        }
      }
      if (random.chance(0.3)) {
        await store.close()
        store = await open()
      }
      if (other !== undefined) fs.rmSync(other)
      for (let waits = 0; store.stats().writesRefused !== undefined; waits++) {
        expect(waits, `round ${round}: ${store.stats().writesRefused}`).toBeLessThan(3000)
        await setTimeout(10)
      }
      for (let at = 0; at < keys; at += 7) expectValue(store, model, at)
    }
    await store.close()
  })
})
