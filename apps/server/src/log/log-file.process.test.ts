import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readFile, rename, rm, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startServer } from '../testing/caskade-process.js'
import { fastPollOptions } from '../testing/port-waits.js'
import { temporaryDirectory } from '../testing/test-node.js'
import { createLog } from './log-file.js'

interface Line {
  event?: string
  msg?: string
}

async function linesOf(path: string): Promise<Line[]> {
  const text = await readFile(path, 'utf8')
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Line)
}

test('SIGHUP opens the log file again, for logrotate', async () => {
  const directory = await temporaryDirectory()
  const [current, old] = [join(directory, 'node.log'), join(directory, 'node.log.1')]
  const server = await startServer(join(directory, 'data'), '--log-file', current)
  await rename(current, old)
  server.child.kill('SIGHUP')
  await expect.poll(() => existsSync(current), fastPollOptions).toBe(true)
  expect((await fetch(`${server.url}/livez`)).status).toBe(200)
  server.child.kill('SIGTERM')
  expect((await server.ended).code).toBe(0)
  expect((await linesOf(old)).map(({ event }) => event)).toEqual(['listening'])
  expect((await linesOf(current)).map(({ event }) => event)).toEqual(['log-reopened', 'draining', 'stopped'])
})

test('SIGHUP has no effect on a node that logs to standard error', async () => {
  const server = await startServer(await temporaryDirectory())
  let said = ''
  server.child.stderr!.on('data', (chunk) => (said += chunk))
  server.child.kill('SIGHUP')
  await expect.poll(() => said, fastPollOptions).toContain('standard error')
  expect((await fetch(`${server.url}/livez`)).status).toBe(200)
  server.child.kill('SIGTERM')
  expect(await server.ended).toMatchObject({ code: 0, err: expect.stringContaining('standard error') })
})

test('a node whose standard output was closed still stops cleanly', async () => {
  const directory = await temporaryDirectory()
  const logFile = join(directory, 'node.log')
  const server = await startServer(join(directory, 'data'), '--log-file', logFile)
  server.child.stdout!.destroy()
  server.child.kill('SIGTERM')
  expect(await server.ended).toMatchObject({ code: 0, err: '' })
  expect((await linesOf(logFile)).map(({ event }) => event)).toEqual(['listening', 'draining', 'stopped'])
})

test('a log file that cannot be reopened stays in use, and a full disk is no error', async () => {
  const directory = await temporaryDirectory()
  const [path, kept] = [join(directory, 'node.log'), join(await temporaryDirectory(), 'kept')]
  const { log, reopen, close } = createLog({ level: 'info', file: path })
  await rename(path, kept)
  await rm(directory, { recursive: true })
  reopen()
  log.info('still here')
  close()
  log.info('nowhere')
  expect(await linesOf(kept)).toMatchObject([{ event: 'log-not-reopened' }, { msg: 'still here' }])

  const received: unknown[] = []
  const full = createLog({ level: 'info', file: '/dev/full', onLine: ({ msg }) => received.push(msg) })
  for (const message of ['lost', 'lost too']) expect(() => full.log.info(message)).not.toThrow()
  expect(received).toEqual(['lost', 'lost too'])
  full.close()
})

test('lines that a full disk has refused are counted once the log works again', async () => {
  const path = join(await temporaryDirectory(), 'node.log')
  await symlink('/dev/full', path)
  const { log, reopen, close } = createLog({ level: 'info', file: path })
  for (const message of ['lost', 'lost too']) log.info(message)
  log.debug('not wanted')
  await rm(path)
  reopen()
  log.info('kept')
  close()
  expect(await linesOf(path)).toMatchObject([
    { event: 'log-reopened' },
    { event: 'log-lines-lost', level: 'warn', lines: 2 },
    { msg: 'kept' },
  ])
})

test('a process that exits without closing its log still writes the waiting lines and counts', () => {
  const program = `
    import { createLog } from ${JSON.stringify(new URL('./log-file.js', import.meta.url).href)}
    const log = createLog({ level: 'info' }).events.of()
    for (let i = 0; i < 12; i++) log('login-refused')
    for (const partition of [1, 2]) log('writes-may-be-lost', { partition })
    process.exit(0)`
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], { encoding: 'utf8' })
  const lines = stderr.trimEnd().split('\n').slice(10)
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([{ partitions: [1, 2] }, { suppressed: 2 }])
})
