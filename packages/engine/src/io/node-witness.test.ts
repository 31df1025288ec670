import { existsSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { installedMmap } from './load-mmap.js'
import { openNodeStorage } from './node-storage.js'
import { posixWitnesses } from './node-witness.js'

test.skipIf(process.platform !== 'linux').each(['auto', 'off'] as const)(
  'a witness keeps its value, with mmap %s',
  (mmap) => {
    const { witnesses } = openNodeStorage({ mmap })
    const witness = witnesses.create()!
    const path = `/dev/shm/caskade-${witness.id.split('-')[0]}`
    witness.set(2 ** 40 + 1)
    expect(witnesses.read(witness.id)).toBe(2 ** 40 + 1)
    witness.close()
    // Overwrite the shared-memory file with zeros, which removes the secret that authenticates it.
    writeFileSync(path, Buffer.alloc(24))
    expect(witnesses.read(witness.id)).toBeUndefined()
    witnesses.remove(witness.id)
    expect([existsSync(path), witnesses.read(witness.id)]).toEqual([false, undefined])
  },
)

test.skipIf(installedMmap() === undefined)('the witness of macOS keeps its value until it is removed', () => {
  const witness = posixWitnesses(installedMmap()!).create()!
  witness.set(2 ** 40 + 1)
  witness.close()
  const witnesses = posixWitnesses(installedMmap()!)
  expect(witnesses.read(witness.id)).toBe(2 ** 40 + 1)
  expect(witnesses.read(witness.id.replace(/-.*/, `-${'0'.repeat(32)}`))).toBeUndefined()
  witnesses.remove(witness.id)
  expect(witnesses.read(witness.id)).toBeUndefined()
})

test.each(['', '0b9d1c2e-8a55-4d6e-9f0a-3c2b1a0f9e8d'])('the note "%s" of an earlier release is no witness', (id) => {
  expect(openNodeStorage().witnesses.read(id)).toBeUndefined()
})
