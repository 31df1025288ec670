import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { manualPage } from '../manual-page.js'
import { caskade } from '../testing/caskade-process.js'

const page = readFileSync(new URL('../../../../docs/runbooks/damaged-member.md', import.meta.url), 'utf8')

test('the command that manualPage names prints the page', async () => {
  const [program, ...args] = (JSON.parse(manualPage('runbooks/damaged-member.md')) as string).split(' ')
  expect(program).toBe('caskade')
  expect(await caskade(args)).toEqual({ code: 0, out: page, err: '' })
})

test.each([
  'damaged-member',
  'damaged-member.md',
  '../runbooks/damaged-member.md',
  'docs/runbooks/damaged-member.md',
  'former-folder/damaged-member.md',
])('manual finds a page as %s', async (name) => {
  expect(await caskade(['manual', name])).toEqual({ code: 0, out: page, err: '' })
})

test.each([
  ['../../packages/caskade/README.md', 'packages/caskade/README.md'],
  ['../level/README.md', 'packages/level/README.md'],
  ['../../apps/loadgen/README.md', 'apps/loadgen/README.md'],
  ['../CHANGELOG.md', 'CHANGELOG.md'],
  ['SECURITY', 'SECURITY.md'],
])('manual finds a page outside docs/ as %s', async (name, path) => {
  const out = readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8')
  expect(await caskade(['manual', name])).toEqual({ code: 0, out, err: '' })
})

test('manual prefers the page with the given path to others with its file name', async () => {
  expect((await caskade(['manual', 'README'])).out).toMatch(/^# The Caskade manual\n/)
  expect((await caskade(['manual', '../runbooks/README.md'])).out).toMatch(/^# Runbooks\n/)
})

test.each([
  ['if-automatic-repair-fails', '## If automatic repair fails', '\n## If writes may be lost'],
  ['multi-master-records', '### Multi-master records', '\n### Strong records'],
  ['load-saved-records', '## Load saved records', undefined],
])('manual prints the section #%s with its subsections, and nothing else', async (anchor, heading, next) => {
  const out = page.slice(page.indexOf(heading), next === undefined ? undefined : page.indexOf(next))
  expect(await caskade(['manual', `damaged-member#${anchor}`])).toEqual({ code: 0, out, err: '' })
})

test('manual does not end a section at a comment in a code block', async () => {
  const { out } = await caskade(['manual', 'run-as-a-service#run-a-node-as-a-service'])
  expect(out).toContain('\n# /etc/systemd/system/caskade.service\n[Unit]\n')
})

test('manual without a page lists the pages with their titles', async () => {
  const { out } = await caskade(['manual'])
  expect(out).toMatch(/^PAGE +TITLE\n/)
  expect(out).toMatch(/^runbooks\/damaged-member\.md +A node has corrupt files$/m)
  expect(out).not.toContain('.png')
})

test.each([
  ['damaged-membr', 'no page damaged-membr (did you mean damaged-member.md?): "caskade manual" lists all pages'],
  ['../CONTRIBUTING.md', "CONTRIBUTING.md is not part of the manual: read it in Caskade's repository"],
  ['../../bench/README.md', "bench/README.md is not part of the manual: read it in Caskade's repository"],
  ['../../etc/passwd', 'no page ../../etc/passwd: "caskade manual" lists all pages'],
  ['other/README.md', 'several pages are named README.md: choose one of README.md, '],
  ['damaged-member#load', 'has no section #load: omit it for the whole page, or choose one of #a-node-has-corrupt-'],
])('manual refuses %s, and says what to type instead', async (name, message) => {
  expect(await caskade(['manual', name])).toEqual({ code: 2, out: '', err: expect.stringContaining(message) })
})
