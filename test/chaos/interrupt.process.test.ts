import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'vitest'
import { TemporaryDirectory } from '../support/temporary-directory.js'
import { chaos } from './chaos-process.js'

const processesWith = (word: string) =>
  readdirSync('/proc').filter((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(word)
    } catch {
      return false
    }
  })

test.runIf(process.platform === 'linux').for([
  ['in namespaces', {}, /^/],
  ['without their tools', { PATH: '' }, /^Left out: cut, split, .*disk, page-cache: they need root/],
] as const)('Ctrl-C leaves nothing behind, %s', async ([, env, said], { expect }) => {
  using directory = new TemporaryDirectory()
  const { child, ended } = chaos('--json', { TMPDIR: directory.path, ...env })
  const patient = { timeout: 120_000, interval: 200 }
  await expect.poll(() => processesWith(`--data-dir\0${directory.path}`), patient).not.toEqual([])
  child.kill('SIGINT')
  expect(await ended).toEqual([[130, null], '', expect.stringMatching(said)])
  await expect.poll(() => processesWith(directory.path), patient).toEqual([])
  expect(readdirSync(directory.path)).toEqual([])
})
