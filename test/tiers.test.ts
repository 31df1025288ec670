import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

// A test may leave `.ci/run` only if it names one that has its rule there.

const root = new URL('../../', import.meta.url)
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8')

const { testFiles } = await import(new URL('scripts/ci-plan.mjs', root).href)
const files = Object.values<string[]>(testFiles()).flat()
const marker = /beyondCi\(((?:\s*'[^']+',?)+)\s*\)/g
/** With the beginning of the test that it leaves out altogether. */
const leftOut = new RegExp(`if \\(\\s*${marker.source}\\s*\\)\\s*.*`, 'g')
const wholeFiles: Record<string, string[]> = JSON.parse(read('test/beyond-ci.json'))
const marked = files.flatMap((path) => [...read(path).matchAll(marker)])
const holders = [
  ...Object.values(wholeFiles).flat(),
  ...marked.flatMap(([, names]) => names!.split("'").filter((_, i) => i % 2 === 1)),
]

function fileOf(end: string): string {
  const found = files.filter((path) => path.endsWith(`/${end}`))
  expect(found, end).toHaveLength(1)
  return found[0]!
}

test('each file that CI leaves out names tests that have its rules', () => {
  for (const [end, names] of Object.entries(wholeFiles)) expect(names, fileOf(end)).not.toEqual([])
})

test.each(holders)('CI has %s', (holder) => {
  const [, end, words] = /^(\S+): (.+)/.exec(holder)!
  const path = fileOf(end!)
  expect(Object.keys(wholeFiles).map(fileOf)).not.toContain(path)
  expect(read(path).replace(leftOut, '').replace(marker, '').includes(words!)).toBe(true)
})
