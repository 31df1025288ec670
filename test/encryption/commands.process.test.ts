import { execFile } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { newEncryptionKey } from '@caskade/engine'
import { caskadePath } from '@caskade/server/processes'
import { open } from 'caskade'
import { expect, test } from 'vitest'
import { scratch } from '../backup/runner.js'
import { filesWith, fingerprintOf } from './files.js'

function run(program: string, args: readonly string[]): Promise<{ code: unknown; text: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [program, ...args], (error, out, err) =>
      resolve({ code: error?.code ?? 0, text: out + err }),
    )
  })
}
const caskade = (...args: string[]) => run(caskadePath, args)
const ended = (code: number, text: string) => ({ code, text: expect.stringContaining(text) })

async function prepared(options: { store?: 'bitcask'; isPlain?: boolean } = {}) {
  const inside = scratch()
  const [key, other] = [newEncryptionKey(), newEncryptionKey()]
  writeFileSync(inside('key'), `# the newest first\n${key}\n`, { mode: 0o600 })
  writeFileSync(inside('other'), other, { mode: 0o600 })
  const data = inside('data')
  const encryption = options.isPlain ? undefined : { keys: [key] }
  await using db = await open(data, { encryption, ...(options.store && { store: options.store }) })
  for (let i = 0; i < 300; i++) await db.put(`known-key:${i}`, `known-value ${newEncryptionKey()}`)
  return {
    inside,
    data,
    key,
    withKey: ['--encryption-key-file', inside('key')],
    withOther: ['--encryption-key-file', inside('other')],
  }
}
const tableIn = (data: string) => join(data, readdirSync(data).find((name) => /\.(sst|log)$/.test(name))!)

test('with a wrong or missing key, each command refuses and changes no file', async () => {
  const { inside, data, key, withOther } = await prepared()
  const before = fingerprintOf(inside(''))
  const commands = [
    ['server', '--data-dir', data, '--resp-port', '0', '--http-port', '0', '--peer-port', '0'],
    ['check', data],
    ['repair', data],
    ['dump', tableIn(data)],
    ['convert', data, inside('copy')],
    ['backup', '--data-dir', data],
    ['restore', data, '--data-dir', inside('restored')],
  ]
  for (const command of commands) {
    const [missing, wrong] = await Promise.all([caskade(...command), caskade(...command, ...withOther)])
    expect(missing, command[0]).toEqual(ended(1, 'and no key was given'))
    expect(wrong, command[0]).toEqual(ended(1, 'which is not among those given'))
  }
  expect(await caskade('key', 'rewrite', data, ...withOther)).toEqual(ended(1, 'CASKADE_WRONG_KEY'))
  expect(fingerprintOf(inside(''))).toEqual(before)

  const nearly = await caskade('check', data, '--encryption-key-command', `echo ${key}0`)
  expect(nearly).toEqual(ended(2, 'line 1 of the output of encryption-key-command is not a valid key'))
  expect(nearly.text).not.toContain(key)
  expect(await caskade('check', data, '--encryption-key-command', `echo ${key}; exit 3`)).toEqual(
    ended(2, 'exit code 3'),
  )
  expect(await caskade('check', data, '--encryption-key-command', `echo ${key}`)).toEqual(ended(0, '300 records'))
})

test('a plain directory is encrypted in place; dump, backup, restore, repair and convert work with it', async () => {
  const { inside, data, withKey } = await prepared({ isPlain: true })
  expect(await caskade('check', data, ...withKey)).toEqual(ended(1, '"caskade key rewrite"'))
  expect(await caskade('key', 'status', data)).toEqual(ended(0, 'not encrypted: '))
  expect(await caskade('key', 'rewrite', data, ...withKey)).toEqual(ended(0, 'is encrypted with the key'))
  expect(await caskade('dump', tableIn(data), ...withKey)).toEqual(ended(0, 'known-key:7'))
  expect(await caskade('backup', 'one', '--data-dir', data, ...withKey)).toEqual(ended(0, 'the backup is in'))
  const restore = ['restore', `${data}-backups/one`, '--data-dir', inside('restored'), ...withKey]
  expect(await caskade(...restore)).toEqual(ended(0, '300 records'))
  expect(await caskade('convert', data, inside('copy'), ...withKey)).toEqual(ended(0, '300 records'))

  const damaged = readFileSync(tableIn(data))
  damaged[9000]! ^= 1
  writeFileSync(tableIn(data), damaged)
  expect((await caskade('check', data, ...withKey)).code).toBe(4)
  expect(await caskade('repair', data, ...withKey)).toEqual(ended(0, 'can be opened again'))
  expect(await caskade('check', data, ...withKey)).toEqual(ended(0, 'is intact'))
  expect(filesWith(inside(''), 'known-key', 'known-value')).toEqual([])

  await caskade('convert', inside('copy'), inside('plain'), '--no-encryption', ...withKey)
  expect(await caskade('check', inside('plain'))).toEqual(ended(0, '300 records'))
})

test('a Bitcask store is refused, and converted to an encrypted one', async () => {
  const { inside, data, withKey } = await prepared({ store: 'bitcask', isPlain: true })
  const before = fingerprintOf(data)
  expect(await caskade('key', 'rewrite', data, ...withKey)).toEqual(ended(1, '"caskade convert"'))
  expect(await caskade('server', '--data-dir', data, '--store', 'bitcask', ...withKey)).toEqual(
    ended(2, 'cannot be encrypted'),
  )
  expect(fingerprintOf(data)).toEqual(before)
  expect(await caskade('convert', data, inside('lsm'), ...withKey)).toEqual(ended(0, '300 records'))
  expect(filesWith(inside('lsm'), 'known-key', 'known-value')).toEqual([])
})
