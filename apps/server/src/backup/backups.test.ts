import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { openStore, type Store } from '@caskade/engine'
import { RespClient } from '@caskade/loadgen/testing'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory, testNode } from '../testing/test-node.js'
import { Backups } from './backups.js'

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const missing = (error: NodeJS.ErrnoException) => {
  if (error.code === 'ENOENT') return []
  throw error
}

async function testBackups(clock = () => Date.now()): Promise<{ store: Store; backups: Backups }> {
  const store = await openStore(join(await temporaryDirectory(), 'data'))
  onTestFinished(() => store.close())
  store.putSync(bytes('key'), bytes('value'))
  return { store, backups: new Backups({ store, clock }) }
}

async function valueIn(directory: string): Promise<string> {
  await using store = await openStore(directory, { readOnly: true })
  return Buffer.from(store.getSync(bytes('key')) ?? []).toString()
}

test('a backup is an engine directory beside the data, named after the date', async () => {
  const { store, backups } = await testBackups(() => Date.UTC(2026, 0, 31, 2))
  const { name, path, removed } = await backups.make()
  expect([name, removed]).toEqual(['2026-01-31T02-00-00-000Z', []])
  expect(path).toBe(`${store.directory}-backups/${name}`)
  store.putSync(bytes('key'), bytes('later'))
  expect(await valueIn(path)).toBe('value')
})

test('a name cannot lead out of the directory, nor to anything that exists there', async () => {
  const { store, backups } = await testBackups()
  const long = 'x'.repeat(101)
  for (const name of [
    '',
    '.',
    '..',
    '../x',
    'a/b',
    '/x',
    'a\0b',
    'a\\b',
    '.hidden',
    '-rf',
    'C:',
    'a b',
    'é',
    'a\n',
    long,
  ])
    await expect(backups.make({ name }), name).rejects.toMatchObject({ code: 'CASKADE_BAD_REQUEST' })
  expect(await readdir(backups.directory).catch(missing)).toEqual([])

  const elsewhere = await temporaryDirectory()
  await mkdir(join(backups.directory, 'photos'), { recursive: true })
  await writeFile(join(backups.directory, 'photos', 'me.jpg'), 'precious')
  await symlink(elsewhere, join(backups.directory, 'link'))
  await symlink(join(elsewhere, 'none'), join(backups.directory, 'dangling'))
  await backups.make({ name: 'mine' })
  for (const name of ['photos', 'link', 'dangling', 'mine'])
    await expect(backups.make({ name }), name).rejects.toMatchObject({ code: 'CASKADE_BACKUP_EXISTS' })
  expect(await readdir(elsewhere)).toEqual([])
  expect(await readdir(join(backups.directory, 'photos'))).toEqual(['me.jpg'])
  expect(store.stats().readOnlyReason).toBeUndefined()
})

test('one backup runs at a time; a failed or aborted one leaves nothing behind, and the next one works', async () => {
  const { store, backups } = await testBackups()
  const first = backups.make({ name: 'first' })
  await expect(backups.make({ name: 'second' })).rejects.toMatchObject({ code: 'CASKADE_BACKUP_RUNNING' })
  await first
  const controller = new AbortController()
  const aborted = backups.make({ name: 'aborted', signal: controller.signal })
  controller.abort(new Error('enough'))
  await expect(aborted).rejects.toThrow('enough')
  expect([backups.latestFailed, backups.completed]).toEqual([true, 1])
  expect(await readdir(backups.directory)).toEqual(['first'])

  await writeFile(join(store.directory, 'file'), '')
  const nowhere = new Backups({ store, directory: join(store.directory, 'file', 'below'), clock: Date.now })
  await expect(nowhere.make()).rejects.toThrow(/ENOTDIR/)
  await backups.make({ name: 'next' })
  expect([backups.latestFailed, backups.completed]).toEqual([false, 2])
})

test('keep removes the oldest dated backups, but none with a name of its own, none in use, and never the new one', async () => {
  let day = 10
  const { backups } = await testBackups(() => Date.UTC(2026, 0, day))
  const made = async (keep?: number) => {
    const { name } = await backups.make({ keep })
    day++
    return name
  }
  await backups.make({ name: 'before-upgrade' })
  const [first, second, third] = [await made(), await made(), await made()]
  await mkdir(join(backups.directory, 'unrelated'))
  const reader = await openStore(join(backups.directory, first), { readOnly: true })
  const fourth = await made(2)
  expect(await readdir(backups.directory)).toEqual([first, third, fourth, 'before-upgrade', 'unrelated'])
  await reader.close()
  expect(second).not.toBe(first)
  // Set the clock back, so that the new backup has the oldest name.
  day = 1
  const old = await made(1)
  expect(await readdir(backups.directory)).toEqual([old, 'before-upgrade', 'unrelated'])
})

test('what a killed process left is removed, or made anew under its name', async () => {
  const { backups } = await testBackups()
  const left = ['2026-01-01T00-00-00-000Z', 'nightly'].map((name) => join(backups.directory, name))
  for (const path of left) {
    await mkdir(path, { recursive: true })
    for (const file of ['000001.sst', 'UNFINISHED']) await writeFile(join(path, file), '')
  }
  const { path, removed } = await backups.make({ name: 'nightly' })
  expect(removed).toEqual([])
  expect(await valueIn(path)).toBe('value')
  expect(await readdir(backups.directory)).toEqual(['nightly'])
})

test('over HTTP', async () => {
  const backupDir = join(await temporaryDirectory(), 'deep', 'backups')
  const { node, url } = await testNode({ backupDir, password: 'secret' })
  node.store.putSync(bytes('key'), bytes('value'))
  const post = async (body: string | undefined, headers: Record<string, string> = {}) => {
    const response = await fetch(`${url}/api/v1/checkpoint`, {
      method: 'POST',
      headers: { authorization: 'Bearer secret', 'content-type': 'application/json', ...headers },
      ...(body === undefined ? {} : { body }),
    })
    // biome-ignore lint/suspicious/noExplicitAny: any answer
    return { status: response.status, body: (await response.json()) as any }
  }
  expect((await post('{}', { authorization: 'Bearer wrong' })).status).toBe(401)
  expect(await post('{"name": "one"}')).toEqual({
    status: 200,
    body: { name: 'one', path: join(backupDir, 'one'), removed: [] },
  })
  expect(await valueIn(join(backupDir, 'one'))).toBe('value')
  expect((await post('{"keep": 1}')).body.removed).toEqual([])
  expect((await post('{"keep": 1}')).body.removed).toHaveLength(1)
  expect(await post('{"name": "one"}')).toMatchObject({
    status: 409,
    body: { error: { code: 'CASKADE_BACKUP_EXISTS' } },
  })
  for (const body of [
    '{"name": "../x"}',
    '{"name": 1}',
    '{"keep": 0}',
    '{"keep": 1.5}',
    '{"dir": "/"}',
    '[]',
    'null',
    '{',
  ])
    expect((await post(body)).status, body).toBe(400)
  // A cross-site web page can make a browser send these content types, so they must be rejected.
  for (const type of ['text/plain', 'application/x-www-form-urlencoded', 'application/octet-stream'])
    expect((await post('{}', { 'content-type': type })).status, type).toBe(415)
  const bare = await fetch(`${url}/api/v1/checkpoint`, { method: 'POST', headers: { authorization: 'Bearer secret' } })
  expect(bare.status).toBe(415)
  expect(await readdir(backupDir)).toHaveLength(2)
  expect(await (await fetch(`${url}/metrics`)).text()).toMatch(/^caskade_backup_time_seconds \d{10}/m)
})

test('a client that goes away leaves a whole backup or none', async () => {
  const { node } = await testNode({ dataDir: join(await temporaryDirectory(), 'data') })
  const directory = `${node.store.directory}-backups`
  for (let i = 0; i < 10; i++) {
    const socket = connect(node.http.port, '127.0.0.1')
    const body = `{"name": "n${i}"}`
    socket.write(
      `POST /api/v1/checkpoint HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    )
    await sleep(i)
    socket.destroy()
  }
  const client = await RespClient.connect(node.resp.port)
  while ((await client.call('SAVE')) !== '+OK\r\n') await sleep(5)
  client.close()
  for (const name of await readdir(directory)) expect(await readdir(join(directory, name))).toContain('CURRENT')
})

test('the idle timeout does not end the request for a backup', async () => {
  const dataDir = join(await temporaryDirectory(), 'data')
  const { node, url } = await testNode({ dataDir, httpLimits: { idleTimeoutMs: 500 } })
  const { store } = node
  const checkpoint = store.checkpoint.bind(store)
  store.checkpoint = async (...args) => {
    await sleep(1200)
    return checkpoint(...args)
  }
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`${url}/api/v1/checkpoint`, { method: 'POST', headers, body: '{}' })
  expect(response.status).toBe(200)
})

test('BGSAVE, SAVE, LASTSAVE and INFO, as Redis has them', async () => {
  let now = Date.UTC(2026, 0, 1)
  const backupDir = join(await temporaryDirectory(), 'backups')
  const { node } = await testNode({ backupDir, clock: () => now })
  const client = await RespClient.connect(node.resp.port)
  onTestFinished(() => client.close())
  const start = now / 1000
  const persistence = async () =>
    Object.fromEntries(
      [...(await client.call('INFO', 'persistence')).matchAll(/^(\w+):(.*)\r$/gm)].map((m) => [m[1], m[2]]),
    )
  await client.call('SET', 'key', 'value')
  expect(await client.call('LASTSAVE')).toBe(`:${start}\r\n`)
  expect(await persistence()).toMatchObject({ rdb_changes_since_last_save: '1', rdb_last_bgsave_time_sec: '-1' })
  now += 5000
  client.send('BGSAVE\r\nBGSAVE\r\nBGSAVE SCHEDULE\r\nSAVE\r\nINFO persistence\r\nBGSAVE NOW\r\n')
  const running = '-ERR Background save already in progress\r\n'
  const replies = await client.replies(6)
  expect(replies.slice(0, 4)).toEqual(['+Background saving started\r\n', running, running, running])
  expect(replies[4]).toContain('rdb_bgsave_in_progress:1\r\n')
  expect(replies[5]).toBe('-ERR syntax error\r\n')
  while ((await persistence()).rdb_bgsave_in_progress === '1') await sleep(5)
  expect(await client.call('LASTSAVE')).toBe(`:${start + 5}\r\n`)
  expect(await persistence()).toMatchObject({
    rdb_changes_since_last_save: '0',
    rdb_last_bgsave_status: 'ok',
    rdb_last_save_time: String(start + 5),
    rdb_saves: '1',
  })

  now += 1000
  expect(await client.call('SAVE')).toBe('+OK\r\n')
  now += 1000
  client.send('MULTI\r\nSET key inside\r\nBGSAVE\r\nEXEC\r\n')
  expect((await client.replies(4))[3]).toBe('*2\r\n+OK\r\n+Background saving scheduled\r\n')
  while ((await persistence()).rdb_bgsave_in_progress === '1') await sleep(5)
  const names = await readdir(backupDir)
  expect(names).toHaveLength(3)
  expect(await Promise.all(names.map((name) => valueIn(join(backupDir, name))))).toEqual(['value', 'value', 'inside'])
  client.send('MULTI\r\nSAVE\r\nEXEC\r\n')
  expect((await client.replies(3)).slice(1)).toEqual([
    '-ERR Command not allowed inside a transaction\r\n',
    '-EXECABORT Transaction discarded because of previous errors.\r\n',
  ])
})
