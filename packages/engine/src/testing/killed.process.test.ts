import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { openStore } from '../open.js'

const child = fileURLToPath(new URL('./killed-process.js', import.meta.url))
const session = fileURLToPath(new URL('./short-session-process.js', import.meta.url))

test('a Bitcask store whose process was killed can be verified as soon as it is open', () => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-killed-'))
  const run = (action: string) => spawnSync(process.execPath, [child, action, join(directory, 'store')])
  try {
    expect(run('write').signal).toBe('SIGKILL')
    const { signal, stdout } = run('verify')
    expect({ signal, said: stdout.toString() }).toEqual({ signal: null, said: '{"records":20000,"errors":[]}' })
  } finally {
    rmSync(directory, { recursive: true })
  }
})

test.each(['lsm', 'bitcask'] as const)('short-lived processes leave few files, however they end: %s', async (kind) => {
  const directory = mkdtempSync(join(tmpdir(), 'caskade-killed-'))
  const endings = ['close', 'none', ...Array.from({ length: 6 }, () => ['exit', 'kill', 'throw']).flat()]
  try {
    for (const ending of endings) {
      spawnSync(process.execPath, [session, directory, kind, ending])
      expect(readdirSync(directory).length).toBeLessThanOrEqual(16)
    }
    await using store = await openStore(directory, { store: kind, readOnly: true })
    expect([...store.getSync(Buffer.from('count'))!]).toEqual([endings.length])
  } finally {
    rmSync(directory, { recursive: true })
  }
})
