import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { caskade, startServer } from '../../testing/caskade-process.js'
import { temporaryDirectory } from '../../testing/test-node.js'

test('back up a running node, restore into a new directory, and go on from there', async () => {
  const directory = await temporaryDirectory()
  const data = join(directory, 'data')
  const server = await startServer(data)
  await server.caskade('put', 'a', '1')
  const path = join(directory, 'data-backups', 'one')
  expect(await server.caskade('backup', 'one')).toEqual({ code: 0, out: `the backup is in ${path}\n`, err: '' })
  await server.caskade('put', 'a', '2')
  const again = await server.caskade('backup', 'one')
  expect([again.code, again.err]).toEqual([1, expect.stringContaining('one already exists')])
  expect((await server.caskade('backup', '../two')).err).toContain('name must have at most')
  const dated = JSON.parse((await server.caskade('backup', '--keep', '1', '-o', 'json')).out)
  expect(dated.path).toBe(join(directory, 'data-backups', dated.name))
  expect((await server.caskade('backup', '--keep', '1')).out).toContain(`removed: ${dated.name}\n`)
  expect((await server.caskade('backup', '--backup-dir', directory)).code).toBe(2)

  const restored = join(directory, 'restored')
  expect(await caskade(['restore', path, '--data-dir', restored])).toEqual({
    code: 0,
    out: expect.stringMatching(/^\S+one is restored in \S+restored: \d+ files, .*, 1 records, all verified\n$/),
    err: '',
  })
  const second = await startServer(restored)
  expect((await second.caskade('get', 'a')).out).toBe('1')
  await second.caskade('put', 'a', '3')
  expect((await server.caskade('get', 'a')).out).toBe('2')
  // The restored node shares files with the backup, and changes none of them.
  expect(await caskade(['check', path])).toMatchObject({ code: 0, out: expect.stringContaining('is intact') })
})

test('`backup --data-dir` copies a directory that no node has open, and refuses others', async () => {
  const directory = await temporaryDirectory()
  const data = join(directory, 'data')
  const server = await startServer(data, '--store', 'bitcask')
  await server.caskade('put', 'a', '1')
  const used = await caskade(['backup', '--data-dir', data])
  expect([used.code, used.err]).toEqual([5, expect.stringContaining('leave out --data-dir')])
  server.child.kill('SIGTERM')
  await server.ended
  const backups = join(directory, 'elsewhere')
  const made = await caskade(['backup', 'cold', '--data-dir', data, '--backup-dir', backups])
  expect(made).toMatchObject({ code: 0, out: `the backup is in ${join(backups, 'cold')}\n` })
  expect(await caskade(['restore', join(backups, 'cold'), '--data-dir', join(directory, 'new')])).toMatchObject({
    code: 0,
  })
  expect((await caskade(['backup', '--data-dir', join(directory, 'none')])).err).toContain('there is no store in')
  expect(await readdir(directory)).toEqual(['data', 'elsewhere', 'new'])
})

test('restore never writes over anything, and restores nothing that is damaged', async () => {
  const directory = await temporaryDirectory()
  const server = await startServer(join(directory, 'data'))
  await server.caskade('put', 'a', 'x'.repeat(10_000))
  await server.caskade('backup', 'one')
  const backup = join(directory, 'data-backups', 'one')
  const restore = (to: string) => caskade(['restore', backup, '--data-dir', to])

  const full = join(directory, 'full')
  await mkdir(full)
  await writeFile(join(full, 'precious'), 'content')
  const refused = await restore(full)
  expect([refused.code, refused.err]).toEqual([1, expect.stringContaining('is not empty: it contains precious')])
  expect(await readdir(full)).toEqual(['precious'])
  const used = await restore(join(directory, 'data'))
  expect([used.code, used.err]).toEqual([1, expect.stringContaining('is not empty')])

  // A restore that was killed starts over.
  const killed = join(directory, 'killed')
  await mkdir(killed)
  await writeFile(join(killed, 'UNFINISHED'), '')
  expect((await restore(killed)).code).toBe(0)

  // Stop the node before corrupting the backup, because it has the same file open.
  server.child.kill('SIGTERM')
  await server.ended
  const [file] = (await readdir(backup)).filter((name) => name.endsWith('.log'))
  const damaged = await readFile(join(backup, file!))
  damaged[damaged.indexOf('xxx') + 100]! ^= 1
  await writeFile(join(backup, file!), damaged)
  const run = await restore(join(directory, 'new'))
  expect(run.code).toBe(4)
  expect(run.err).toContain(file)
  expect(await readdir(directory)).not.toContain('new')
  expect((await caskade(['restore', directory, '--data-dir', join(directory, 'new')])).err).toContain(
    'there is no store in',
  )
})
