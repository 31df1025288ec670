// Generates the API reference, and compares it with the published exports.
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { exportsOf, root } from './interface/program-interface.js'
import { TemporaryDirectory } from './support/temporary-directory.js'

const generate = (...args: string[]) =>
  spawnSync('npm', ['run', '-s', 'api-reference', '--', ...args], { cwd: root, encoding: 'utf8' })

test('the reference opens with open(), and has a page for each public module, which lists all its exports', async () => {
  using directory = new TemporaryDirectory()
  const { status, stdout, stderr } = generate(directory.path)
  expect(status, stdout + stderr).toBe(0)

  const read = (...path: string[]) => readFileSync(join(directory.path, ...path), 'utf8').replaceAll('<wbr/>', '')
  const pages = new Map(
    readdirSync(join(directory.path, 'modules'))
      .map((name) => read('modules', name))
      .map((page) => [/<title>(\S+)/.exec(page)![1]!, page]),
  )
  const exported: string[][] = []
  for await (const line of exportsOf(root)) if (line.startsWith('export ')) exported.push(line.split(' ').slice(1))
  expect([...pages.keys()].sort()).toEqual([...new Set(exported.map(([module]) => module))].sort())
  expect(exported.filter(([module, name]) => !pages.get(module!)!.includes(`>${name}<`))).toEqual([])
  expect(read('functions/caskade.open.html')).toContain('Example')

  const home = read('index.html')
  expect(/href="((?:functions|modules)\/[^"]+)"/.exec(home)![1]).toBe('functions/caskade.open.html')

  /** The names that a page lists before and after the heading "Advanced". */
  const groupsOf = (page: string, name: RegExp) =>
    read(page)
      .split(/<h[23][^>]*>Advanced</, 2)
      .map((part) => Array.from(part.matchAll(name), ([, found]) => found))
  const [main] = groupsOf('modules.html', /<a href="modules\/[^"]+">([^<]+)</g)
  expect(main![0]).toBe('caskade')
  expect([...pages.keys()].filter((name) => !home.includes(`>${name}<`))).toEqual([])
  const [usual, rare] = groupsOf('interfaces/caskade.OpenOptions.html', /class="tsd-index-link.*?<span>(\w+)/g)
  expect(usual).toContain('durability')
  expect(rare).toEqual(expect.arrayContaining(['beforeFlush', 'isMember']))
}, 300_000)

test('a wrong argument gets the usage', () => {
  expect(generate('--out')).toMatchObject({ status: 2, stdout: expect.stringContaining('[DIRECTORY]') })
})
