import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createTestCluster } from '@caskade/server/testing'
import { open } from 'caskade'
import { expect, onTestFinished, test } from 'vitest'
import { hasRestored, killed, restoreKey, scratch, writeKey } from './runner.js'
import { caskade } from './served.js'

const password = 'open-sesame'

async function nodeWithPassword() {
  const node = await createTestCluster({ config: { password } })
  onTestFinished(() => node.close())
  const db = await open(`caskade://:${password}@${node.host}:${node.port}`)
  onTestFinished(() => db.close())
  return { db, flags: ['--url', node.url, '--password', password] }
}

test('a runner and a restore that were killed are run again, and give all records', async () => {
  const inside = scratch()
  const target = inside('target')
  writeFileSync(inside('write.key'), writeKey)
  writeFileSync(inside('restore.key'), restoreKey)
  const [source, empty] = [await nodeWithPassword(), await nodeWithPassword()]
  for (let i = 0; i < 100; i++) await source.db.put(`key:${i}`, `${i}`.padEnd(100_000))

  const run = ['backup', 'run', target, '--key-file', inside('write.key'), ...source.flags]
  await killed([...run, '--bytes-per-second', '1k'], () => existsSync(`${target}/changes`))
  expect(await caskade('backup', 'list', target)).toMatchObject({
    code: 1,
    text: '0 base backups; last test restore: never\n',
  })
  expect((await caskade(...run, '--once')).code).toBe(0)
  expect((await caskade('status', ...source.flags)).text).toMatch(/restorable up to 20.*, last test restore never/)

  const restore = ['restore', target, '--key-file', inside('restore.key'), '--work-dir', inside(''), ...empty.flags]
  await killed([...restore, '--bytes-per-second', '1k'], () => hasRestored(empty.db, 'key:0'))
  expect(await caskade(...restore, '--no-progress')).toMatchObject({
    code: 0,
    text: expect.stringMatching(/: 100 records\nwarning: the history .* left out\n$/),
  })
  let count = 0
  for await (const { key, value } of empty.db.scan()) count += Number(value === key.slice(4).padEnd(100_000)) || 1000
  expect(count).toBe(100)

  const [folder] = readdirSync(`${target}/parts`)
  const part = `parts/${folder}/${readdirSync(`${target}/parts/${folder}`)[0]}`
  writeFileSync(`${target}/${part}`, readFileSync(`${target}/${part}`).subarray(1))
  const verified = await caskade('backup', 'verify', target, '--key-file', inside('restore.key'))
  expect(verified).toMatchObject({ code: 4, text: expect.stringContaining(part) })
})

test('without a target, "list" is the name of a backup; wrong flags are refused', async () => {
  const inside = scratch()
  const { flags } = await nodeWithPassword()
  const named = await caskade('backup', ...flags, 'list', '-o', 'json')
  const { name, path } = JSON.parse(named.text)
  expect(name).toBe('list')
  const refusals = [
    [['backup', 'run', inside('target'), ...flags], '--no-encryption'],
    [['backup', 'prune', inside('target')], '--keep-days'],
    [['restore', `file://${inside('target')}`, '--at', '2027-02-30T10:00Z'], '--at must be a time with its zone'],
    [['restore', path, '--at', '2027-01-30T10:00Z'], '--at works only for a continuous'],
  ] as const
  for (const [args, text] of refusals)
    expect(await caskade(...args)).toMatchObject({ code: 2, text: expect.stringContaining(text) })
})
