import { readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { loadgenMain } from '@caskade/loadgen'
import { caskadePath } from '@caskade/server/processes'
import { afterEach, expect, test, vi } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'

const paint = { bold: String, dim: String, red: String, yellow: String }
afterEach(() => void vi.unstubAllEnvs())

async function loadgen(command: string, ...args: string[]) {
  vi.stubEnv('CASKADE_BIN', command)
  const out: string[] = []
  const notes: string[] = []
  const output = { out: (text: string) => out.push(text), note: (text: string) => notes.push(text), paint }
  const code = await loadgenMain(args, output, new AbortController().signal)
  return { code, out, notes: notes.join('\n') }
}

const temporaryDirectories = () => readdirSync(tmpdir()).filter((name) => name.startsWith('caskade-loadgen-'))

test('--store compares backends with the same load, and deletes their directories', async () => {
  // Other tests run the load generator at the same time.
  using directory = new TemporaryDirectory()
  vi.stubEnv('TMPDIR', directory.path)
  const small = ['-r', '200', '-n', '2000', '-c', '4', '--warmup', '0s', '--quiet', '--json']
  const { code, out, notes } = await loadgen(caskadePath, '--store', 'lsm,bitcask', '--verify', ...small)
  expect(notes).toBe('')
  expect(code).toBe(0)
  const lines = out.map((line) => JSON.parse(line))
  const whole = lines.filter(({ operation, ratio }) => operation === undefined && ratio === undefined)
  expect(whole.map(({ subject, phase, violationCount }) => [subject, phase, violationCount ?? 0])).toEqual([
    ['caskade-lsm', 'load', 0],
    ['caskade-lsm', 'run', 0],
    ['caskade-bitcask', 'load', 0],
    ['caskade-bitcask', 'run', 0],
  ])
  expect(lines.filter(({ ratio }) => ratio > 0)).toMatchObject([
    { phase: 'load', subject: 'caskade-bitcask', bestPeer: 'caskade-lsm' },
    { phase: 'run', subject: 'caskade-bitcask', bestPeer: 'caskade-lsm' },
  ])
  expect(temporaryDirectories()).toEqual([])
})

test('the message says why a node does not start', async () => {
  const { code, notes } = await loadgen('/nonexistent/caskade', '--store', 'bitcask')
  expect(code).toBe(2)
  expect(notes).toMatch(/'\/nonexistent\/caskade' did not start a node with --store bitcask: .*ENOENT/)
})

test.each([
  [['--store', 'rocksdb'], '--store must be one of lsm, bitcask'],
  [['--store', 'lsm,lsm'], 'each backend only once'],
  [['--store', 'lsm', '--target', '127.0.0.1:1'], 'give only one of them'],
  [['--store', 'lsm', '--phase', 'run'], 'starts empty nodes'],
  [['--store', 'lsm,bitcask', '--html', 'x.html'], 'cannot show several backends'],
])('%j is refused', async (args, reason) => {
  const { code, notes } = await loadgen('/nonexistent', ...args)
  expect(code).toBe(2)
  expect(notes).toContain(reason)
})
