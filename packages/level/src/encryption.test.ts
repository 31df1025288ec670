import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newEncryptionKey } from '@caskade/engine'
import { expect, onTestFinished, test } from 'vitest'
import { CaskadeLevel } from './index.js'

test('a database is encrypted in place, and then opened and repaired only with its key', async () => {
  const location = mkdtempSync(join(tmpdir(), 'caskade-level-'))
  onTestFinished(() => rmSync(location, { recursive: true }))
  const encryption = { keys: [newEncryptionKey()] }
  const plain = new CaskadeLevel(location)
  await plain.put('key', 'value')
  await plain.close()
  await CaskadeLevel.encrypt(location, encryption)
  const refusal = { message: expect.stringContaining('no key was given') }
  await expect(new CaskadeLevel(location).open()).rejects.toMatchObject({ cause: refusal })
  await expect(CaskadeLevel.repair(location)).rejects.toMatchObject(refusal)
  await CaskadeLevel.repair(location, { encryption })
  const db = new CaskadeLevel(location, { encryption })
  expect(await db.get('key')).toBe('value')
  await db.close()
})
